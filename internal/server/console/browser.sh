# The scripts test and picture source this file.

# run_in_browser BINARY NAME [NODE_OPTION...]: runs web/test/NAME.ts, which opens the console of that binary in Chromium.
run_in_browser() {
  TRIDENTD=$(realpath "$1")
  CHROMIUM=${CHROMIUM:-$(command -v chromium)} || {
    echo 'chromium is not in PATH: install it, or set CHROMIUM to the path of Chromium or Chrome' >&2
    exit 1
  }
  export TRIDENTD CHROMIUM
  cd "$(dirname "${BASH_SOURCE[0]}")/web"

  [[ -d node_modules ]] || npm ci --prefer-offline --loglevel=error
  # Older versions of Node.js cannot run TypeScript. The bundle goes where it can import the installed packages.
  local bundle=node_modules/.cache/$2.mjs
  node_modules/.bin/esbuild "test/$2.ts" --bundle --packages=external --platform=node --format=esm --sourcemap=inline \
    --log-level=warning --outfile="$bundle"
  exec node --enable-source-maps "${@:3}" "$bundle"
}

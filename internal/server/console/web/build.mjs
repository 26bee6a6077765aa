// Builds the console into the directory given as the argument, by default the one that package console embeds.
import { copyFile, readFile, writeFile } from "node:fs/promises";
import { join } from "node:path";
import { build } from "esbuild";

const out = process.argv[2] ?? "../dist";
const assets = join(out, "assets");

await build({
  entryPoints: { app: "src/main.tsx" },
  outdir: assets,
  bundle: true,
  minify: true,
  format: "esm",
  target: ["chrome123", "firefox120", "safari17.5"],
  legalComments: "none",
  banner: { js: "/*! Includes third-party code: see licenses.txt. */" },
  logLevel: "warning",
});
await copyFile("static/index.html", join(out, "index.html"));
await copyFile("static/icon.svg", join(assets, "icon.svg"));
await writeFile(join(assets, "licenses.txt"), await licenses());

/** Collects the license of every package that is not only a development tool. */
async function licenses() {
  const lock = JSON.parse(await readFile("package-lock.json", "utf8"));
  const texts = ["The tridentd console includes the following libraries.\n"];
  for (const [dir, { dev, version }] of Object.entries(lock.packages)) {
    if (dir !== "" && !dev) {
      const license = await readFile(join(dir, "LICENSE"), "utf8");
      texts.push(`== ${dir.replace("node_modules/", "")} ${version} ==\n\n${license.replaceAll("\r", "").trim()}\n`);
    }
  }
  return texts.join("\n");
}

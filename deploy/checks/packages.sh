# shellcheck shell=bash
# The parts of deploy/check that unpack or install a release.

# flights FILE COMMAND...: runs the example with COMMAND as tridentd, and compares the number of flights with the input.
flights() {
  local file=$1 got want
  shift
  "$@" run "$file" --until caught-up --listen off --log-level warn
  "$@" replay "$file" --verify
  got=$("$@" query "$file" routes --format csv | awk -F, 'NR > 1 { n += $NF } END { print n }')
  want=$(gzip -dc examples/flights/data/flights-2013-01.csv.gz | tail -n +2 | wc -l)
  [[ $got == "$want" ]] || die "the state counts $got flights, the input has $want"
}

check_release() {
  local page words
  need_release
  (cd "$DIST" && sha256sum --quiet --check SHA256SUMS)
  (umask 077 && TZ=Asia/Tokyo release "$TMP/again" >/dev/null)
  diff "$DIST/SHA256SUMS" "$TMP/again/SHA256SUMS"
  flights "$ARCHIVE/examples/flights/flights.yaml" env "TRIDENTD_DATA_DIR=$TMP" "$ARCHIVE/tridentd"

  cp "$ARCHIVE"/man/*.1.gz "$TMP"
  gzip -d "$TMP"/*.1.gz
  mandoc -T lint -W warning "$TMP"/*.1
  for page in run savepoint-restore; do # each flag of the help is in the rendered page
    IFS=- read -ra words <<<"$page"
    diff <("$ARCHIVE/tridentd" "${words[@]}" --help | grep -oE -- '--[a-z-]+' | sort -u) \
      <(mandoc -T ascii -O width=1000 "$TMP/tridentd-$page.1" | sed 's/.\x08//g' | grep -oE -- '--[a-z-]+' | sort -u)
  done
  bash -c '. "$1" && complete -p tridentd' - "$ARCHIVE/completions/tridentd.bash"
}

check_deb() {
  need_release
  if [[ -e /usr/bin/tridentd || -e /var/lib/tridentd ]] || getent passwd tridentd; then
    die "this machine has an installation of tridentd, which the check would remove"
  fi
  at_exit as_root dpkg --purge tridentd
  at_exit as_root rm -rf /var/lib/tridentd
  at_exit as_root userdel tridentd
  as_root dpkg --install "$DIST"/*.deb
  as_root dpkg --install "$DIST"/*.deb # an upgrade
  flights /usr/share/tridentd/examples/flights/flights.yaml \
    as_root runuser -u tridentd -- env -C / -u TMPDIR TRIDENTD_DATA_DIR=/var/lib/tridentd /usr/bin/tridentd
  # A wrong setting is only a warning.
  diff /dev/null <(systemd-analyze verify --man=no tridentd@flights.service 2>&1 || echo failed)
  as_root dpkg --remove tridentd
  [[ ! -e /usr/bin/tridentd && ! -e /usr/share/tridentd ]]
  as_root test -d /var/lib/tridentd/flights # the state outlives the package
}

check_rpm() {
  need_release
  if [[ -d $DEBS/usr/lib/rpm ]]; then export RPM_CONFIGDIR=$DEBS/usr/lib/rpm; fi
  rpmkeys --dbpath "$TMP/db" --checksig --nosignature "$DIST"/*.rpm
  rpm --dbpath "$TMP/db" --query --package --scripts "$DIST"/*.rpm | grep useradd
  rpm2archive - <"$(echo "$DIST"/*.rpm)" | tar -C "$TMP" -xz
  flights "$TMP/usr/share/tridentd/examples/flights/flights.yaml" \
    env "TRIDENTD_DATA_DIR=$TMP/data" "$TMP/usr/bin/tridentd"
}

check_systemd() {
  local unit=deploy/systemd/tridentd@.service environment pid status=0
  need_release
  cp "$unit" "$TMP/tridentd@flights.service"
  systemd-analyze security --offline=yes --threshold=20 "$TMP/tridentd@flights.service" | tail -n 1

  start socket socat -u "UNIX-RECV:$TMP/notify" -
  eventually test -S "$TMP/notify"
  mapfile -t environment < <(sed -n "s#=/var/lib/tridentd#=$TMP#; s/^Environment=//p" "$unit")
  ulimit -c 0
  local service=(env "${environment[@]}" "NOTIFY_SOCKET=$TMP/notify" WATCHDOG_USEC=1000000
    "$ARCHIVE/tridentd" run "$ARCHIVE/examples/flights/flights.yaml" --listen off)

  start service "${service[@]}"
  pid=$!
  eventually grep 'READY=1' "$TMP/socket.log"
  eventually grep 'WATCHDOG=1' "$TMP/socket.log"
  eventually grep 'STATUS=running, committed txid [1-9]' "$TMP/socket.log"
  kill -ABRT "$pid" # as the watchdog does
  wait "$pid" || status=$?
  ((status == 128 + 6)) || die "exit status $status after SIGABRT; the unit's restart needs death by the signal"

  start service "${service[@]}"
  pid=$!
  eventually awk '/READY=1/ { n++ } END { exit n != 2 }' "$TMP/socket.log"
  kill -TERM "$pid"
  wait "$pid"
  eventually grep 'STOPPING=1' "$TMP/socket.log"

  env "${environment[@]}" "$ARCHIVE/tridentd" replay --verify "$ARCHIVE/examples/flights/flights.yaml"
  [[ -d $TMP/.tmp ]] || die "the replay did not use the state directory"
}

check_image() {
  local config=$TMP/bundle/config.json rootfs=$TMP/bundle/rootfs environment entrypoint user
  need_release
  skopeo --insecure-policy copy --quiet "oci-archive:$(echo "$DIST"/*_image.tar)" "oci:$TMP/layout:image"
  as_root "$(command -v umoci)" unpack --image "$TMP/layout:image" "$TMP/bundle"
  as_root chmod 755 "$TMP/bundle"
  user=$(jq -r '.process.user | "\(.uid):\(.gid)"' "$config")
  [[ $user != 0:* ]]
  grep -qx "USER $user" Dockerfile
  openssl storeutl -noout -certs "$rootfs/etc/ssl/certs/ca-certificates.crt" | grep -E '^Total found: [0-9]{2,}'
  mapfile -t environment < <(jq -r '.process.env[]' "$config")
  mapfile -t entrypoint < <(jq -r '.process.args[]' "$config")
  as_root cp -R "$ARCHIVE/examples/flights" "$rootfs/etc/tridentd"
  flights /etc/tridentd/flights.yaml \
    as_root env -i "${environment[@]}" /usr/sbin/chroot "--userspec=$user" "$rootfs" "${entrypoint[@]}"
}

# The deb and rpm packages. scripts/release runs nfpm in a directory that holds the contents of one archive.
name: tridentd
arch: ${ARCH}
version: ${VERSION}
release: "1"
section: database
maintainer: ${MAINTAINER}
license: Apache-2.0
description: |
  exactly-once micro-batch stream processing
  tridentd reads Kafka topics or files in transactional batches, runs a
  pipeline on them, and keeps the results where they can be queried.

contents:
  - {src: tridentd, dst: /usr/bin/tridentd}
  - {src: deploy/systemd/tridentd@.service, dst: /usr/lib/systemd/system/tridentd@.service}
  - {dst: /etc/tridentd, type: dir}
  - {src: man/*.1.gz, dst: /usr/share/man/man1/}
  - {src: completions/tridentd.bash, dst: /usr/share/bash-completion/completions/tridentd}
  - {src: completions/tridentd.fish, dst: /usr/share/fish/vendor_completions.d/tridentd.fish}
  - {src: completions/tridentd.zsh, dst: /usr/share/zsh/vendor-completions/_tridentd, packager: deb}
  - {src: completions/tridentd.zsh, dst: /usr/share/zsh/site-functions/_tridentd, packager: rpm}
  - {src: LICENSE, dst: /usr/share/doc/tridentd/copyright, packager: deb}
  - {src: LICENSE, dst: /usr/share/licenses/tridentd/LICENSE, type: license, packager: rpm}
  - {dst: /usr/share/tridentd, type: dir}
  - {src: examples, dst: /usr/share/tridentd/examples, type: tree}
  - {src: deploy/grafana, dst: /usr/share/tridentd/grafana, type: tree}
  - {src: deploy/prometheus, dst: /usr/share/tridentd/prometheus, type: tree}

scripts:
  postinstall: ../package/postinstall
  preremove: ../package/preremove
  postremove: ../package/postremove

recommends: [ca-certificates]
overrides:
  deb: {depends: [passwd]}
  rpm: {depends: [/usr/sbin/useradd]}
rpm:
  buildhost: localhost # the machine's name would differ between builds

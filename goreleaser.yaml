# Defines the release archives and packages. "make dist" builds them, and
# .github/workflows/release.yml publishes them to the repository of the git remote.
#
# The Linux builds use cgo for SQLite's C driver, and so that jobs inherit all ignored signals. They
# need a C compiler for each architecture (Debian: musl-tools for amd64, gcc-aarch64-linux-gnu for
# arm64). The Nix expression is skipped unless nix-hash is installed (Debian: nix-bin).
version: 2
project_name: lockrun

before:
  hooks:
    - go mod verify
    - scripts/package-docs dist-docs
    # The tag must match the version in main.go, and therefore the changelog and the Action.
    - sh -c 'grep -qF "lockrun {{ .Version }}\"" dist-docs/lockrun.1 || { echo "main.go has another version than {{ .Version }}"; exit 1; }'

builds:
  - id: linux-amd64
    binary: lockrun
    goos: [linux]
    goarch: [amd64]
    env: [CGO_ENABLED=1, CC=musl-gcc]
    flags: [-trimpath]
    tags: &tags [urfave_cli_no_docs, sqlite_omit_load_extension, netgo, osusergo]
    ldflags:
      - -s -w -linkmode external -extldflags "-static -Wl,-z,stack-size=1048576"
    mod_timestamp: "{{ .CommitTimestamp }}"

  - id: linux-arm64
    binary: lockrun
    skip: '{{ isEnvSet "LOCKRUN_PACKAGE_ONE" }}' # set by scripts/package-test
    goos: [linux]
    goarch: [arm64]
    env: [CGO_ENABLED=1, CC=aarch64-linux-gnu-gcc]
    flags: [-trimpath]
    tags: *tags
    ldflags:
      - -s -w -linkmode external -extldflags "-static -Wl,-z,stack-size=1048576"
    mod_timestamp: "{{ .CommitTimestamp }}"

  - id: others
    binary: lockrun
    skip: '{{ isEnvSet "LOCKRUN_PACKAGE_ONE" }}' # set by scripts/package-test
    goos: [darwin, freebsd]
    goarch: [amd64, arm64]
    env: [CGO_ENABLED=0]
    flags: [-trimpath]
    tags: [urfave_cli_no_docs, sqlite_omit_load_extension] # netgo would bypass macOS's resolver
    ldflags:
      - -s -w
    mod_timestamp: "{{ .CommitTimestamp }}"

archives:
  - id: default
    formats: [tar.gz]
    name_template: "{{ .ProjectName }}_{{ .Version }}_{{ .Os }}_{{ .Arch }}"
    # Use the commit time, so that builds are reproducible.
    builds_info: {owner: root, group: root, mode: 0755, mtime: "{{ .CommitDate }}"}
    files:
      - {src: LICENSE, info: &info {owner: root, group: root, mode: 0644, mtime: "{{ .CommitDate }}"}}
      - {src: dist-docs/THIRD-PARTY-LICENSES, strip_parent: true, info: *info}
      - {src: README.md, info: *info}
      - {src: CHANGELOG.md, info: *info}
      - {src: docs, info: *info}
      - {src: examples, info: {owner: root, group: root, mtime: "{{ .CommitDate }}"}}
      - {src: "dist-docs/lockrun.1", dst: man, strip_parent: true, info: *info}
      - {src: "dist-docs/lockrun.bash", dst: completions, strip_parent: true, info: *info}
      - {src: "dist-docs/lockrun.fish", dst: completions, strip_parent: true, info: *info}
      - {src: "dist-docs/_lockrun", dst: completions, strip_parent: true, info: *info}

nfpms:
  - id: linux
    ids: [linux-amd64, linux-arm64]
    formats: [deb, rpm, apk]
    package_name: lockrun
    file_name_template: "{{ .ConventionalFileName }}"
    section: admin
    maintainer: The lockrun maintainers <maintainers@lockrun.invalid>
    homepage: &homepage '{{ if isEnvSet "GITHUB_REPOSITORY" }}https://github.com/{{ .Env.GITHUB_REPOSITORY }}{{ end }}'
    license: Apache-2.0
    description: |-
      run a command, unless another host is running it already
      lockrun keeps the lock in a local file, or in a store like Redis, PostgreSQL, MySQL, etcd, Kafka or S3. If the lock is lost,
      lockrun stops the command before another host can start it.
    mtime: "{{ .CommitDate }}"
    contents:
      - {src: dist-docs/lockrun.1.gz, dst: /usr/share/man/man1/lockrun.1.gz}
      - {src: dist-docs/lockrun.bash, dst: /usr/share/bash-completion/completions/lockrun}
      - {src: dist-docs/_lockrun, dst: /usr/share/zsh/vendor-completions/_lockrun}
      - {src: dist-docs/lockrun.fish, dst: /usr/share/fish/vendor_completions.d/lockrun.fish}
      - {src: LICENSE, dst: /usr/share/doc/lockrun/copyright}
      - {src: dist-docs/THIRD-PARTY-LICENSES, dst: /usr/share/doc/lockrun/THIRD-PARTY-LICENSES}
      - {src: README.md, dst: /usr/share/doc/lockrun/README.md}
      - {src: CHANGELOG.md, dst: /usr/share/doc/lockrun/CHANGELOG.md}
      - {src: docs/, dst: /usr/share/doc/lockrun/docs/, type: tree}
      - {src: examples/, dst: /usr/share/doc/lockrun/examples/, type: tree}
    scripts:
      postremove: packaging/postremove

sboms:
  - id: programs
    artifacts: binary
    documents: ["{{ .ProjectName }}_{{ .Version }}_{{ .Os }}_{{ .Arch }}.cdx.json"]
    cmd: bash # runs in dist/
    args: [../scripts/sbom, "$artifact", "$document"]

# The Homebrew cask and the Nix expression are written to dist/, to be copied into a tap or package
# set manually. goreleaser skips them unless a repository name is set.
homebrew_casks:
  - repository: {name: homebrew-tap}
    skip_upload: true
    description: Run a command, unless another host is running it already
    homepage: *homepage
    manpages: [man/lockrun.1]
    completions: {bash: completions/lockrun.bash, zsh: completions/_lockrun, fish: completions/lockrun.fish}
    # Gatekeeper blocks a quarantined binary that is not notarized. hooks.post would generate
    # Homebrew's deprecated postflight stanza. The outer braces pass Homebrew's own placeholder
    # through goreleaser's templates.
    custom_block: |
      postflight_steps do
        on_macos do
          run "/usr/bin/xattr", args: ["-dr", "com.apple.quarantine", "{{ `{{staged_path}}` }}/lockrun"]
        end
      end

nix:
  - repository: {name: nur}
    skip_upload: true
    description: Run a command, unless another host is running it already
    homepage: *homepage
    license: asl20
    main_program: lockrun
    extra_install: |
      installManPage man/lockrun.1
      installShellCompletion --cmd lockrun --bash completions/lockrun.bash --fish completions/lockrun.fish --zsh completions/_lockrun

checksum:
  name_template: checksums.txt
  algorithm: sha256

snapshot:
  version_template: "1.12.0" # same as main.go, so that make dist needs no tag

changelog:
  disable: true # CHANGELOG.md is not generated

release:
  footer: Before you upgrade, read the [changelog](https://github.com/{{ .Env.GITHUB_REPOSITORY }}/blob/{{ .Tag }}/CHANGELOG.md).

# Publishes a release to the current repository when a version tag is pushed and all tests pass.
name: release
on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"] # excludes v1, the Action's moving tag
permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  # The release includes macOS and FreeBSD binaries, which ci compiles but does not run.
  smoke:
    uses: ./.github/workflows/smoke.yml

  # goreleaser.yaml fails this job before any upload if the tag differs from the version in main.go.
  packages:
    needs: [ci, smoke]
    permissions:
      contents: write
    runs-on: ubuntu-latest
    timeout-minutes: 75
    container: golang:1.26-bookworm
    steps:
      - uses: actions/checkout@v4
        with: {fetch-depth: 0, persist-credentials: false}
      - run: git config --global --add safe.directory "$GITHUB_WORKSPACE"

      # The image ignores go.mod's toolchain line, and an older Go may lack security fixes.
      - name: Check the version of Go
        run: |
          have=$(GOTOOLCHAIN=local go env GOVERSION)
          want=$(sed -n 's/^toolchain //p' go.mod)
          printf '%s\n' "${want:?go.mod has no toolchain line}" "$have" | sort -C -V || {
            echo "the image has $have, but go.mod requires $want; see packaging/RELEASING.md" >&2
            exit 1
          }

      - run: apt-get update && apt-get install -y --no-install-recommends musl-tools gcc-aarch64-linux-gnu libc6-dev-arm64-cross nix-bin

      - run: make dist DISTFLAGS=
        env:
          GITHUB_TOKEN: ${{ github.token }}
          GORELEASER_CURRENT_TAG: ${{ github.ref_name }} # the commit may have other tags too

      # The Homebrew cask and the Nix expression contain this build's checksums. Copy them into a
      # tap or package set manually.
      - uses: actions/upload-artifact@v4
        with:
          name: homebrew-and-nix
          path: |
            dist/homebrew
            dist/nix

  # Each image is built and tested on a runner with the same architecture.
  images:
    needs: [packages]
    permissions:
      contents: read
      packages: write
    strategy:
      matrix:
        include:
          - {arch: amd64, runner: ubuntu-24.04}
          - {arch: arm64, runner: ubuntu-24.04-arm}
    runs-on: ${{ matrix.runner }}
    timeout-minutes: 30
    steps:
      - uses: actions/checkout@v4
        with: {persist-credentials: false}
      - run: docker build -f packaging/Dockerfile -t lockrun --label "org.opencontainers.image.source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY" .

      - name: Try the image's program
        run: |
          mkdir -m 777 dist
          docker run --rm -v "$PWD/dist:/dist" lockrun install /dist
          scripts/smoke dist/lockrun

      - name: Push the image
        env:
          TOKEN: ${{ github.token }}
          ARCH: ${{ matrix.arch }}
        run: |
          echo "$TOKEN" | docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin
          image=ghcr.io/${GITHUB_REPOSITORY,,} # image names must be lower case
          docker tag lockrun "$image:${GITHUB_REF_NAME#v}-$ARCH"
          docker push "$image:${GITHUB_REF_NAME#v}-$ARCH"

  manifest:
    needs: [images]
    permissions:
      packages: write
    runs-on: ubuntu-latest
    timeout-minutes: 10
    steps:
      - name: Give both images one name
        env:
          TOKEN: ${{ github.token }}
        run: |
          echo "$TOKEN" | docker login ghcr.io --username "$GITHUB_ACTOR" --password-stdin
          image=ghcr.io/${GITHUB_REPOSITORY,,}
          release=$image:${GITHUB_REF_NAME#v}
          docker buildx imagetools create --tag "$release" --tag "$image:latest" "$release-amd64" "$release-arm64"

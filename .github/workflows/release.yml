# Publishes a release when its tag is pushed. It goes to the repository that this runs in, and only once all tests have passed.
name: release
on:
  push:
    tags: ["v[0-9]+.[0-9]+.[0-9]+"] # not v1, which only points the Action to a release
permissions:
  contents: read

jobs:
  ci:
    uses: ./.github/workflows/ci.yml

  # There are archives for macOS and FreeBSD, which ci only compiles.
  smoke:
    uses: ./.github/workflows/smoke.yml

  # goreleaser.yaml stops this job before any upload if the tag is not the version in main.go.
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
      - run: apt-get update && apt-get install -y --no-install-recommends musl-tools gcc-aarch64-linux-gnu libc6-dev-arm64-cross nix-bin

      - run: make dist DISTFLAGS=
        env:
          GITHUB_TOKEN: ${{ github.token }}
          GORELEASER_CURRENT_TAG: ${{ github.ref_name }} # the commit may have other tags too

      # They have the checksums of this build, and are copied into a tap or a package set by hand.
      - uses: actions/upload-artifact@v4
        with:
          name: homebrew-and-nix
          path: |
            dist/homebrew
            dist/nix

  # Each image is built and tried on a machine of its own architecture.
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
          image=ghcr.io/${GITHUB_REPOSITORY,,} # a registry takes only lower case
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

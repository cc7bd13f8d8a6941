# At each tag like v0.2.0: runs all tests and the check for advisories, builds the Debian package
# and the container image, and publishes them with their checksums as a release. A tag like
# v0.2.0-rc1 gives a pre-release.
#
# The image is also pushed if the repository has the variable IMAGE_REGISTRY (a registry's host) and
# the secrets REGISTRY_USER and REGISTRY_PASSWORD. Its name there is that of the repository.
name: release

on:
  push:
    tags: ["v[0-9]*"]

permissions:
  contents: read

jobs:
  test:
    uses: ./.github/workflows/test.yml

  full:
    uses: ./.github/workflows/full.yml

  simulate:
    uses: ./.github/workflows/simulate.yml

  advisories:
    uses: ./.github/workflows/advisories.yml

  package:
    runs-on: ubuntu-latest
    # The program needs a C library that is as new as the one that it was built with.
    container:
      image: rust:1.95-bookworm
      # The training of the profile-guided build makes network namespaces.
      options: --privileged
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - run: rustup component add llvm-tools
      - name: Build the package
        run: REHOME_COMMIT="$GITHUB_SHA" cargo xtask package --pgo --tag "$GITHUB_REF_NAME"
      - uses: actions/upload-artifact@v5
        with:
          name: package
          path: target/package/
          if-no-files-found: error

  publish:
    needs: [test, full, simulate, advisories, package]
    runs-on: ubuntu-latest
    permissions:
      contents: write
    steps:
      - uses: actions/checkout@v5
        with:
          persist-credentials: false
      - uses: actions/download-artifact@v5
        with:
          name: package
          path: package
      - name: Build the image, and try it
        run: |
          image="rehome:${GITHUB_REF_NAME#v}"
          docker build --file deploy/container/Containerfile --tag "$image" package
          docker run --rm "$image" check --config /etc/rehome/rehome.toml --reach
          docker save "$image" | gzip > "package/rehome_${GITHUB_REF_NAME#v}_image.tar.gz"
          cd package
          sha256sum rehome_*_image.tar.gz >> SHA256SUMS
          sha256sum --check SHA256SUMS
      - name: Push the image
        if: vars.IMAGE_REGISTRY != ''
        env:
          REGISTRY: ${{ vars.IMAGE_REGISTRY }}
          REGISTRY_USER: ${{ secrets.REGISTRY_USER }}
          REGISTRY_PASSWORD: ${{ secrets.REGISTRY_PASSWORD }}
        run: |
          name="$REGISTRY/${GITHUB_REPOSITORY,,}:${GITHUB_REF_NAME#v}"
          echo "$REGISTRY_PASSWORD" | docker login "$REGISTRY" --username "$REGISTRY_USER" --password-stdin
          docker tag "rehome:${GITHUB_REF_NAME#v}" "$name"
          docker push "$name"
      - name: Publish the release
        env:
          GH_TOKEN: ${{ github.token }}
          PRERELEASE: ${{ contains(github.ref_name, '-') }}
        run: |
          gh release create "$GITHUB_REF_NAME" package/* --verify-tag \
            --prerelease="$PRERELEASE" --notes "See CHANGELOG.md."

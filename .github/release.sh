#!/usr/bin/env bash
# The steps of workflows/release.yml. Only image, chart and npm publish anything, and they skip a version that exists.
set -euo pipefail

version=${GITHUB_REF_NAME#v}
source=$GITHUB_SERVER_URL/$GITHUB_REPOSITORY
image=ghcr.io/$(tr '[:upper:]' '[:lower:]' <<<"$GITHUB_REPOSITORY")
archive=chronik-effect-$version.tgz

fail() {
  echo "$1" >&2
  exit 1
}

# Prints the moving tag for npm and the image. Only the highest stable version is "latest".
channel() {
  if [[ $version == *-* ]]; then
    echo next
  elif [[ $(git tag --list --sort=version:refname | grep -E '^v[0-9.]+$' | tail -n 1) == "v$version" ]]; then
    echo latest
  else
    echo previous
  fi
}

expect_version() {
  [[ $2 == "$version" ]] || fail "The tag is $GITHUB_REF_NAME, but $1 is $2. Make them equal, and tag again."
}

case ${1-} in
  channel) channel ;;
  prepare)
    [[ $version =~ ^[0-9]+\.[0-9]+\.[0-9]+(-[0-9A-Za-z.-]+)?$ ]] || fail "The tag must look like v1.2.3 or v1.2.3-rc.1."
    expect_version "version in package.json" "$(node -p 'require("./package.json").version')"
    for field in version appVersion; do
      expect_version "$field in Chart.yaml" "$(sed -n "s/^$field: *//p" deploy/chart/Chart.yaml | tr -d '"')"
    done
    # npm accepts provenance only if the package names the repository that built it.
    npm pkg set repository.type=git "repository.url=git+$source.git"
    values=$(sed "/^image:/,/^[a-z]/s|^  repository:.*|  repository: $image|" deploy/chart/values.yaml)
    echo "$values" >deploy/chart/values.yaml
    ;;
  pack)
    mkdir -p dist/npm
    npm pack --pack-destination dist/npm
    helm lint --strict deploy/chart
    helm package deploy/chart --destination dist/chart
    [[ $(helm template "dist/chart/$archive") == *"$image:$version"* ]] || fail "The chart does not use $image:$version."
    ;;
  image)
    if ! docker buildx imagetools inspect "$image:$version"; then
      docker buildx create --use
      docker buildx build --push --platform linux/amd64,linux/arm64 --tag "$image:$version" \
        --label "org.opencontainers.image.source=$source" \
        --label "org.opencontainers.image.version=$version" \
        --label "org.opencontainers.image.revision=$GITHUB_SHA" .
    fi
    docker buildx imagetools create --tag "$image:$(channel)" "$image:$version"
    ;;
  chart)
    helm show chart "oci://$image/charts/chronik-effect" --version "$version" ||
      helm push "dist/chart/$archive" "oci://$image/charts"
    ;;
  npm)
    # If someone else has published this name and version, npm reports the conflict.
    [[ $(npm view "chronik-effect@$version" repository.url) == "git+$source.git" ]] ||
      npm publish "./dist/npm/$archive" --provenance --access public --tag "$(channel)" ||
      fail "npm did not publish $archive. A first version must be published by hand, and later ones need a trusted publisher.
See \"The first publication\" in CONTRIBUTING.md, and then rerun this job."
    ;;
  *) fail "Usage: .github/release.sh channel|prepare|pack|image|chart|npm" ;;
esac

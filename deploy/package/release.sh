#!/bin/bash
# Builds a release into dist: an archive for each platform, packages for Linux, the npm packages in dist/npm, and checksums.
# `make release` runs it. The same commit and the same versions of Go and Node give the same bytes.
#
#   release.sh VERSION NFPM PLATFORM...      such as linux_amd64
set -eu -o pipefail
cd "$(dirname "$0")/../.."
export VERSION=$1 TZ=UTC
nfpm=$2
shift 2
SOURCE_DATE_EPOCH=$(git -c safe.directory="$PWD" log -1 --format=%ct) # also read by nfpm
export SOURCE_DATE_EPOCH

build=$PWD/.build/release
rm -rf dist "$build"
mkdir -p dist "$build/texts"
bin/trunkline man | gzip -n9 >"$build/texts/trunkline.1.gz"
for shell in bash fish; do bin/trunkline completion $shell >"$build/texts/trunkline.$shell"; done

# licences prints the licences of Go and of the modules in some binaries.
licences() {
	local name folder
	printf 'The Go standard library\n\n'
	cat "$(go env GOROOT)/LICENSE"
	go version -m "$@" | awk '$1 == "dep" { print $2 }' | sort -u | xargs go list -m -f '{{.Path}} {{.Version}} {{.Dir}}' | while read -r name version folder; do
		printf '\n%s\n%s %s\n\n' "$(printf '%080d' 0 | tr 0 -)" "$name" "$version"
		find "$folder" -maxdepth 1 -type f \( -iname 'licen[sc]e*' -o -iname 'copying*' -o -iname 'notice*' \) | sort | xargs -d '\n' cat
	done
}

for platform in "$@"; do
	export GOARCH=${platform#*_}
	export FILES=$build/$platform
	name=trunkline_${VERSION}_$platform
	GOOS=${platform%_*} make --no-print-directory build-bench BIN="$FILES"
	licences "$FILES"/trunkline* >"$FILES/THIRD-PARTY-LICENSES"
	cp LICENSE "$FILES"
	chmod -R u=rwX,go=rX "$FILES"
	find "$FILES" -exec touch -d "@$SOURCE_DATE_EPOCH" {} +
	case $platform in
	windows_*) (cd "$FILES" && zip -qX "$OLDPWD/dist/$name.zip" -- *) ;;
	*) tar -C "$FILES" --sort=name --owner=0 --group=0 --numeric-owner -c $(ls "$FILES") | gzip -n9 >"dist/$name.tar.gz" ;;
	esac
	case $platform in
	linux_*) for format in deb rpm; do "$nfpm" package -f deploy/package/nfpm.yaml -p $format -t dist/; done ;;
	esac
done
node deploy/npm/pack.js "$VERSION" "$build" dist/npm "$@"
# Only the libraries go beside the archives, because `npm install dist/trunkline-*.tgz` would fail on another platform's program.
cp dist/npm/trunkline-{client,backend,rooms}-"$VERSION".tgz dist
(cd dist/npm && sha256sum -- *.tgz >SHA256SUMS)
cd dist && sha256sum -- trunkline* >SHA256SUMS && cat SHA256SUMS npm/SHA256SUMS

#!/bin/sh
# Prints the version of a package. It sorts by release, then by the commit's time, which a shallow clone knows too,
# then by the number of commits, because a rebase makes many in a second.
set -eu
version=$(sed -n 's/^const release = "\(.*\)"$/\1/p' cmd/internal/version/version.go | tr - '~')
if [ -e .git ]; then
	count=$(git rev-list --count HEAD)
	version=$version+$(TZ=UTC git log -1 --no-show-signature --abbrev=12 --date=format-local:%Y%m%d%H%M%S --format="%cd.$count.g%h")
	[ -z "$(git status --porcelain)" ] || version=$version.dirty
fi
echo "$version"

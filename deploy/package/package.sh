#!/bin/sh
# package.sh STAGE GOARCH NFPM OUT: makes a .deb and a .tar.gz of what stage.sh has gathered.
set -eu
umask 022
stage=$1 ARCH=$2 nfpm=$3 out=$4
VERSION=${VERSION:-$(deploy/package/version.sh)}
case $VERSION in
[!0-9]* | *[!0-9A-Za-z.+~-]* | *-)
	echo "VERSION must begin with a digit, have only letters, digits and .+~- and not end with a hyphen: $VERSION" >&2
	exit 2
	;;
esac
[ "$ARCH" != arm ] || ARCH=arm${GOARM:-7}
MAINTAINER=${MAINTAINER:-Geminga maintainers <maintainers@geminga.invalid>}
SOURCE_DATE_EPOCH=${SOURCE_DATE_EPOCH:-$(git log -1 --no-show-signature --format=%ct 2>/dev/null || date +%s)}
export ARCH VERSION MAINTAINER SOURCE_DATE_EPOCH

work=$(mktemp -d)
trap 'rm -rf "$work"' EXIT
name=geminga-$VERSION-linux-$ARCH
mkdir -p "$out"
cp -R "$stage" "$work/$name"
cp -R deploy/package/debian deploy/package/nfpm.yaml "$work"
cd "$work"

tar --sort=name --owner=0 --group=0 --numeric-owner --mtime="@$SOURCE_DATE_EPOCH" -czf "$name.tar.gz" "$name"

DESTDIR=root PREFIX=/usr SYSCONFDIR=/etc "$name/install.sh" >/dev/null
share=root/usr/share
rm -r $share/geminga # dpkg keeps the list of files
mv $share/zsh/site-functions $share/zsh/vendor-completions
cp $share/doc/geminga/LICENSE $share/doc/geminga/copyright
gzip -9n $share/man/man?/*
find root -exec touch -d "@$SOURCE_DATE_EPOCH" {} +
"$nfpm" package --packager deb >/dev/null

for file in *.deb *.tar.gz; do
	mv "$file" "$out"
	echo "$out/$file"
done

#!/usr/bin/env bash
# campaign.sh BIN [FLAG...] builds the images and runs the test, with its flags. `make campaign WHAT=kubernetes` calls it.
#
#   ARGS='-steps evict,volume'   only these, after an installation; steps_test.go lists them
#   FROM=COMMIT                  the build to upgrade from; its binaries are kept in BIN/_kubernetes/COMMIT/bin
#
# It starts a cluster of its own: see cluster.sh. To use another, name it; a default kubeconfig is never read:
#
#   ARGS='-kubeconfig=/path/to/file -load="kind load image-archive"'
#
# That cluster needs a default storage class, and its first node's ports from 30100 to 30500 must be free and reachable from here.
set -euo pipefail
bin=$(realpath "$1")
shift
cd "$(dirname "$0")"
from=${FROM:-9466cf4}
work=$bin/_kubernetes
export CGO_ENABLED=0 GOFLAGS='-trimpath -buildvcs=false -gcflags=all=-dwarf=false'

# image NAME TAG PROGRAM [TOOL] writes what deploy/docker/NAME.Dockerfile builds, less the public CAs, without needing Docker.
image() {
	local dir=$work/image
	rm -rf "$dir"
	install -D "$3" "$dir/root/$1"
	[ -z "${4-}" ] || install -D "$4" "$dir/root/bin/geminga"
	tar -C "$dir/root" --mode=a+rX -cf "$dir/layer.tar" .
	cat >"$dir/config.json" <<-EOF
		{"architecture": "$(go env GOARCH)", "os": "linux", "config": {"User": "65532:65532", "Entrypoint": ["/$1"]},
		 "rootfs": {"type": "layers", "diff_ids": ["sha256:$(sha256sum <"$dir/layer.tar" | cut -d' ' -f1)"]}}
	EOF
	printf '[{"Config": "config.json", "RepoTags": ["geminga/%s:%s"], "Layers": ["layer.tar"]}]' "$1" "$2" >"$dir/manifest.json"
	tar -C "$dir" -cf "$work/images/$1-$2.tar" manifest.json config.json layer.tar
}

mkdir -p "$work/images" "$work/$from"
git -C ../../.. archive "$from" | tar -C "$work/$from" -x
[ -x "$work/$from/bin/brokerd" ] || go build -C "$work/$from" -pgo=off -o bin/ ./cmd/...
go build -o "$work/" ./testdata/pause
go test -vet=off -c -o "$work/test" .
image pause local "$work/pause"
for daemon in bookied brokerd; do
	image $daemon old "$work/$from/bin/$daemon" "$work/$from/bin/geminga"
	image $daemon new "$bin/$daemon" "$bin/geminga"
done

certManager=$(go -C / mod download -json github.com/cert-manager/cert-manager@v1.21.3 | sed -n 's/.*"Dir": "\(.*\)",/\1/p')

test=("$work/test" -test.v -test.timeout=60m -programs="$bin" -images="$work/images" -old-chart="$work/$from/deploy/helm"
	-certificate-crd="$certManager/deploy/crds/cert-manager.io_certificates.yaml" "$@")
case " $* " in
*-kubeconfig[=\ ]*) exec "${test[@]}" ;;
*) exec ./cluster.sh "$work/cluster" "${test[@]}" -own-cluster -kubeconfig="$work/cluster/kubeconfig" -load='ctr -n k8s.io images import' ;;
esac

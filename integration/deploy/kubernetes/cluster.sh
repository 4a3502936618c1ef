#!/usr/bin/env bash
# cluster.sh DIR COMMAND... runs a command beside a Kubernetes of one node, whose kubeconfig and logs are in DIR. The command must
# load the image geminga/pause:local. All of it has network, mount and process namespaces of its own: it reaches no network,
# changes no setting of the machine's kernel, and ends with the command.
#
# It needs root, and the programs below. Debian has containerd, containernetworking-plugins, iptables and conntrack. conda-forge
# has kubernetes-server, kubernetes-node, kubernetes-client, kubernetes-helm, etcd, coredns and traefik.
set -euo pipefail
dir=$(realpath -m "$1")
shift
cni=${CNI_PATH:-/usr/lib/cni}
node=10.77.0.1

if [ "${1-}" != --inside ]; then
	[ "$(id -u)" = 0 ] || { echo 'a cluster of its own needs root' >&2 && exit 2; }
	for program in etcd kube-apiserver kube-controller-manager kube-scheduler kube-proxy kubelet kubectl helm coredns traefik \
		containerd ctr runc iptables ip openssl "$cni/bridge"; do
		command -v "$program" >/dev/null || { echo "$program is missing: the head of $0 says where to get it" >&2 && exit 2; }
	done
	mkdir -p "$dir"
	exec 9>"$dir/lock"
	flock --nonblock 9 || { echo "another cluster runs in $dir" >&2 && exit 2; }
	# The control groups of containers outlive the namespaces.
	clean() {
		for container in "$dir"/state/lib/containerd/io.containerd.runtime.v2.task/k8s.io/*; do
			rmdir /sys/fs/cgroup/{,*/}k8s.io/"${container##*/}" 2>/dev/null || true
		done
		rm -rf "$dir/state"
	}
	trap clean EXIT
	rm -rf "$dir/state" "$dir/log"
	unshare --net --mount --pid --uts --ipc --kill-child --mount-proc "$0" "$dir" --inside "$@"
	exit
fi
shift
trap 'exit 130' INT TERM
unset {http,https,all}_proxy {HTTP,HTTPS,ALL}_PROXY CONTAINERD_ADDRESS
export KUBECONFIG=$dir/kubeconfig KUBECACHEDIR=/run/kubectl

start() { "$@" >"$dir/log/$1.log" 2>&1 & }

await() {
	for _ in $(seq 300); do
		"$@" >/dev/null 2>&1 && return
		sleep 1
	done
	echo "the cluster does not start: see $dir/log" >&2
	"$@"
}

isolate() {
	mkdir -p "$dir/state/lib" "$dir/log"
	mount -t tmpfs tmpfs /run
	mount --bind "$dir/state/lib" /var/lib
	mount --bind "$dir/log" /var/log
	# The kubelet sets these for the whole machine. It finds plain files that already have its values.
	for setting in vm/overcommit_memory=1 vm/panic_on_oom=0 kernel/panic=10 kernel/panic_on_oops=1 \
		kernel/keys/root_maxkeys=1000000 kernel/keys/root_maxbytes=25000000; do
		file=$(mktemp -p /run)
		echo "${setting#*=}" >"$file"
		mount --bind "$file" "/proc/sys/${setting%=*}"
	done
	mount --make-rshared / # among the namespaces below this one only: unshare has cut the way to the machine's
	hostname node
	ip link set lo up
	ip link add uplink type veth peer name nowhere
	ip address add $node/24 dev uplink
	ip link set uplink up
	ip link set nowhere up
	ip route add default dev uplink
}

control_plane() {
	openssl req -x509 -newkey rsa:2048 -nodes -keyout /run/api.key -out /run/api.crt -subj /CN=kubernetes \
		-addext "subjectAltName=IP:$node,IP:10.79.0.1" 2>/dev/null
	token=$(openssl rand -hex 16)
	echo "$token,admin,admin,system:masters" >/run/tokens.csv
	install -m 600 /dev/stdin "$KUBECONFIG" <<-EOF
		---
		{apiVersion: v1, kind: Config, current-context: own, contexts: [{name: own, context: {cluster: own, user: admin}}],
		 clusters: [{name: own, cluster: {server: "https://$node:6443", certificate-authority: /run/api.crt}}],
		 users: [{name: admin, user: {token: "$token"}}]}
	EOF
	start etcd --data-dir /run/etcd --listen-client-urls http://127.0.0.1:2379 --advertise-client-urls http://127.0.0.1:2379
	start kube-apiserver --etcd-servers=http://127.0.0.1:2379 --advertise-address=$node --service-cluster-ip-range=10.79.0.0/24 \
		--tls-cert-file=/run/api.crt --tls-private-key-file=/run/api.key --token-auth-file=/run/tokens.csv --authorization-mode=RBAC \
		--service-account-issuer=https://kubernetes.default.svc --service-account-key-file=/run/api.key \
		--service-account-signing-key-file=/run/api.key --kubelet-preferred-address-types=InternalIP
	await kubectl get --raw /readyz
	start kube-controller-manager --kubeconfig="$KUBECONFIG" --leader-elect=false --secure-port=0 --root-ca-file=/run/api.crt \
		--flex-volume-plugin-dir=/run/plugins --node-monitor-grace-period=5m
	start kube-scheduler --kubeconfig="$KUBECONFIG" --leader-elect=false --secure-port=0
}

worker() {
	mkdir /run/cni.d
	cat >/run/cni.d/pods.conflist <<-EOF
		{"cniVersion": "1.0.0", "name": "pods", "plugins": [{"type": "bridge", "isDefaultGateway": true, "hairpinMode": true,
		 "ipam": {"type": "host-local", "subnet": "10.78.0.0/24"}}]}
	EOF
	cat >/run/containerd.toml <<-EOF
		version = 2
		disabled_plugins = ["io.containerd.internal.v1.opt"]
		[plugins."io.containerd.grpc.v1.cri"]
		sandbox_image = "docker.io/geminga/pause:local"
		restrict_oom_score_adj = true
		disable_apparmor = true
		cni = {bin_dir = "$cni", conf_dir = "/run/cni.d"}
	EOF
	cat >/run/kubelet.yaml <<-EOF
		apiVersion: kubelet.config.k8s.io/v1beta1
		kind: KubeletConfiguration
		authentication: {anonymous: {enabled: true}, webhook: {enabled: false}}
		authorization: {mode: AlwaysAllow}
		clusterDNS: [$node]
		clusterDomain: cluster.local
		resolvConf: ""
		cgroupsPerQOS: false
		enforceNodeAllocatable: []
		protectKernelDefaults: true
		failSwapOn: false
		failCgroupV1: false
		oomScoreAdj: $(cat /proc/self/oom_score_adj)
		evictionHard: {memory.available: 1Mi}
		imageGCHighThresholdPercent: 100
		volumePluginDir: /run/plugins
	EOF
	start containerd --config /run/containerd.toml
	await ctr version
	start kubelet --kubeconfig="$KUBECONFIG" --config=/run/kubelet.yaml --node-ip=$node --node-labels=topology.kubernetes.io/zone=zone-a
	await kubectl wait --for=condition=Ready node/node --timeout=1s
	start kube-proxy --kubeconfig="$KUBECONFIG" --cluster-cidr=10.78.0.0/24 --conntrack-max-per-core=0
}

add_ons() {
	cat >/run/Corefile <<-EOF
		. {
			bind $node
			kubernetes cluster.local {
				kubeconfig "$KUBECONFIG"
			}
			cache 5
		}
	EOF
	start coredns -conf /run/Corefile
	start traefik --global.checkNewVersion=false --global.sendAnonymousUsage=false --providers.kubernetesIngress \
		--entryPoints.web.address=$node:443 --entryPoints.web.http.tls --serversTransport.insecureSkipVerify
	kubectl create -f - >/dev/null <<-EOF
		---
		{apiVersion: storage.k8s.io/v1, kind: StorageClass, provisioner: kubernetes.io/no-provisioner, allowVolumeExpansion: true,
		 metadata: {name: local, annotations: {storageclass.kubernetes.io/is-default-class: "true"}}}
	EOF
	# Empty file systems in memory stand in for a provisioner. None is used twice.
	for i in $(seq 24); do
		mkdir -p "/var/lib/volumes/$i"
		mount -t tmpfs -o size=20g tmpfs "/var/lib/volumes/$i"
		cat <<-EOF
			---
			{apiVersion: v1, kind: PersistentVolume, metadata: {name: volume-$i}, spec: {
			 storageClassName: local, capacity: {storage: 20Gi}, accessModes: [ReadWriteOnce], local: {path: /var/lib/volumes/$i},
			 nodeAffinity: {required: {nodeSelectorTerms: [{matchExpressions: [{key: kubernetes.io/hostname, operator: Exists}]}]}}}}
		EOF
	done | kubectl create --validate=false -f - >/dev/null
}

isolate
control_plane
worker
add_ons
echo "$(kubelet --version) is up after $SECONDS s; its logs are in $dir/log"
"$@"

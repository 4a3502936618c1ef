. /given/machine.sh || exit

dpkg -i /given/*.deb >&2
[ -z "$(dpkg --verify geminga)" ]
[ "$(stat -c '%G %a' /etc/geminga)" = 'geminga 750' ]
for unit in geminga-{standalone,broker,bookie}.service; do
	[ "$(property $unit ActiveState)" = inactive ]
	[ -z "$(systemd-analyze verify --man=no $unit 2>&1)" ]
	systemd-analyze security --threshold=20 $unit >/tmp/exposure
	tail -n 1 /tmp/exposure
done

for page in /usr/share/man/man[15]/{brokerd,bookied,geminga}*; do
	zcat "$page" | mandoc -T lint -W warning
done
while IFS='|' read -r typed completed; do
	fish -c 'complete -C $argv' "$typed" | grep -qe "^$completed"
	timeout 60 zsh /given/tab.zsh "$typed" | grep -qe " $completed"
done <<END
geminga cons|consume
geminga consume orders billing --dra|--drain
brokerd standa|standalone
bookied inspect led|ledgers
bookied inspect ledgers --data x --js|--json
brokerd run --set clusterN|clusterName=
brokerd run --conf /etc/geminga/sta|/etc/geminga/standalone.conf
brokerd run --conf=/etc/geminga/sta|--conf=/etc/geminga/standalone.conf
END

sed -i 's/^#BOOKIE/BOOKIE/' /etc/geminga/environment
main_job geminga geminga-bookie geminga-broker
[ -z "$(awk '$4 == "0A" && $2 !~ /^0100007F:/' /proc/net/tcp*)" ] # all listen on loopback
systemctl stop geminga-bookie geminga-broker

systemctl enable geminga-standalone
main_job geminga geminga-standalone
systemctl kill --signal=KILL --kill-whom=main geminga-standalone
await brokerd health

# An upgrade keeps the settings and the process.
pid=$(property geminga-standalone MainPID)
dpkg -i /given/*.deb >&2
grep -q ^BOOKIE /etc/geminga/environment
[ "$(property geminga-standalone MainPID)" = "$pid" ]

dpkg --remove geminga >&2
[ ! -e "/proc/$pid" ]
grep -q ^BOOKIE /etc/geminga/environment
dpkg --purge geminga >&2
[ -z "$(find /etc /usr -name '*geminga*')" ]

dpkg -i /given/*.deb >&2
systemctl start geminga-standalone
await brokerd health
client -consume kept

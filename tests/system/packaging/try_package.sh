#!/usr/bin/env bash
# try_package.sh DEB: installs, uses and purges the runtime package as root, from a scratch
# directory. Private namespaces and overlays keep every change away from the machine.
set -euo pipefail
if (($$ != 1)); then
    exec unshare --mount --net --pid --fork --kill-child --mount-proc \
        env -i PATH=/usr/sbin:/usr/bin:/sbin:/bin "$0" "$@"
fi

mkdir layers
mount -t tmpfs tmpfs layers
for folder in etc usr var; do
    layer=$PWD/layers/$folder
    mkdir -p "$layer"/{upper,work}
    mount -t overlay overlay -o "lowerdir=/$folder,upperdir=$layer/upper,workdir=$layer/work" \
        "/$folder"
done
mount -t tmpfs tmpfs /run
ip link set lo up

dpkg --install --no-triggers "$1"
[[ $(stat -c '%U:%G %a' /etc/canopy/cluster.secret) == "root:canopy 640" ]]
secret=$(cat /etc/canopy/cluster.secret)
sed -i 's/^#gateway =/gateway =/' /etc/canopy/canopyd.toml
dpkg --install --no-triggers "$1"  # an upgrade keeps the configuration and the secret
[[ $(cat /etc/canopy/cluster.secret) == "$secret" ]]

# The check that the configuration recommends fails on a key that only root can read.
read -ra check < <(sed -n 's/^# *sudo \(.*--check-config\)$/\1/p' /etc/canopy/canopyd.toml)
"${check[@]}" >/dev/null
printf '[default]\naws_access_key_id = key\naws_secret_access_key = secret\n' >credentials
install -m 600 credentials /etc/canopy/
refusal=$("${check[@]}" --credentials /etc/canopy/credentials 2>&1) && exit 1
[[ $refusal == *"Permission denied"* ]]
install -g canopy -m 640 credentials /etc/canopy/
"${check[@]}" --credentials /etc/canopy/credentials >/dev/null
rm /etc/canopy/credentials

if command -v systemd-analyze >/dev/null; then
    systemd-analyze verify --man=no canopyd.service
fi

# Start the daemon as systemd would, and use it as a member of its group.
install -d -o canopy -g canopy /run/canopy /var/lib/canopy
read -ra start < <(sed -n 's/^ExecStart=//p' /usr/lib/systemd/system/canopyd.service)
cd /
exec {log}< <(setpriv --reuid=canopy --regid=canopy --clear-groups "${start[@]}" 2>&1)
timeout 60 sed '/active in the ring/q' <&"$log"
client() { setpriv --reuid=4243 --regid=4243 --groups=canopy canopy --timeout 60 "$@"; }
client create news
client publish news 'group message'
client queue create jobs
client queue send jobs 'queue message'
client join news --last --count 1
client queue receive jobs --delete
client shutdown

dpkg --purge --no-triggers canopy
[[ ! -e /etc/canopy && -e /var/lib/canopy/node.json ]]

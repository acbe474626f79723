import { fileURLToPath } from "node:url";

/**
 * The test setup unpacks Debian's package here. If the package were installed, firewalld would start on the
 * developer's machine.
 */
const UNPACKED = fileURLToPath(new URL("../../../var/debian/firewalld", import.meta.url));

/**
 * Shell commands that put firewalld into the current mount namespace, with its settings in `$DIR/etc` and a D-Bus of
 * its own. They define the function `start_firewalld`.
 */
export const WITH_FIREWALLD = `mount -t overlay overlay -o "lowerdir=${UNPACKED}/usr:/usr" /usr; mount -t tmpfs tmpfs /run; mkdir /run/dbus
dbus-daemon --config-file /usr/share/dbus-1/session.conf --address unix:path=/run/dbus/system_bus_socket --fork
mkdir -p "$DIR/etc/zones" "$DIR/etc/policies"; cp "${UNPACKED}/etc/firewalld/firewalld.conf" "$DIR/etc"
start_firewalld() {
  /usr/bin/python3 /usr/sbin/firewalld --nofork --nopid --log-target console --system-config "$DIR/etc" >"$DIR/firewalld.log" 2>&1 &
  until nft list chain inet firewalld filter_FORWARD && firewall-cmd --state; do sleep 0.5; done >/dev/null 2>&1
}`;

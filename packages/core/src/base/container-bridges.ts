const CONTAINER_BRIDGE =
  /^((docker|podman|cni|cni-podman|virbr|lxcbr|lxdbr|incusbr)\d+|br-[\da-f]{12}|docker_gwbridge)$/;

/** True for the name of a bridge that Docker, Podman, CNI, libvirt, LXC, LXD or Incus makes for its NAT. */
export const isContainerBridge = (link: string): boolean => CONTAINER_BRIDGE.test(link);

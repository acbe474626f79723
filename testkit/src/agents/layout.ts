/**
 * `ARCTIC_TEST_LAYOUT` puts every host of a loopback cluster but the first behind NAT. With `headquarters`, the operator
 * works through the first host, and with `branch` through the last.
 */
export const isBehindNat = (index: number): boolean => index > 0 && Boolean(process.env.ARCTIC_TEST_LAYOUT);

export const worksAtBranch = (): boolean => process.env.ARCTIC_TEST_LAYOUT === "branch";

/** All branches announce this address, at which nothing listens. */
export const PRIVATE_ADDRESS = "127.0.0.9:9";

/** Returns the address that a host announces instead of its real one. */
export const advertisedBy = (index: number): string | undefined => (isBehindNat(index) ? PRIVATE_ADDRESS : undefined);

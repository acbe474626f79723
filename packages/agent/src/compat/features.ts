/**
 * The features in this peer's record, by which other peers tell it from a peer of 0.2 to 0.7. See core's
 * `capabilitiesOf`.
 */

/** The features that do not depend on the data plane. */
export const FEATURES: readonly string[] = [
  "access",
  "names",
  "devices",
  "revocations",
  "changes",
  "hosts",
  "host-ids",
];

/** Returns the features of this peer, given whether its data plane reports on the site. */
export function featuresWith(reportsSite: boolean): readonly string[] {
  return reportsSite ? [...FEATURES, "gateway"] : FEATURES;
}

/** For Arctic's own packages of the same version. These exports are not for applications, and may change in any version. */

/** Loads the limit of TCP segments on demand, because it needs a native module. */
export const loadSegmentSize = (): Promise<typeof import("./base/linux/segment-size.ts")> =>
  import("./base/linux/segment-size.ts");

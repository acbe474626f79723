import type { License, LicenseRoot } from "@arctic/core";

/** The server's answer to `/license.json`. Core verifies the license under the roots. */
export interface DemoLicense {
  readonly roots: readonly LicenseRoot[];
  readonly license: License;
}

/** Fetches the license. Throws an Error with a user-facing message if the server does not answer. */
export async function fetchDemoLicense(): Promise<DemoLicense> {
  const response = await fetch("/license.json").catch(() => undefined);
  if (response?.ok !== true)
    throw new Error("The server that gave out this page does not answer. Start it, then reload.");
  return (await response.json()) as DemoLicense;
}

/** The names of version 0.1. Those of the HTTP API and its client are in `api`, in the files called `deprecated`. */
import { SETTINGS as PRESENT_SETTINGS, type Setting as PresentSetting } from "./config/settings.ts";

export interface Setting extends PresentSetting {
  /** @deprecated Use `appliesAt`. */
  readonly taken: PresentSetting["appliesAt"];
}

/** Every setting of the agent. */
export const SETTINGS: readonly Setting[] = PRESENT_SETTINGS.map((setting) => ({
  ...setting,
  taken: setting.appliesAt,
}));

/** Keeps the names that version 0.1 exported. */
import { SETTINGS as PRESENT_SETTINGS, type Setting as PresentSetting } from "../base/config/settings.ts";

export interface Setting extends PresentSetting {
  /** @deprecated Use `appliesAt`. */
  readonly taken: PresentSetting["appliesAt"];
}

/** Every setting of the agent. */
export const SETTINGS: readonly Setting[] = PRESENT_SETTINGS.map((setting) => ({
  ...setting,
  taken: setting.appliesAt,
}));

import { styleText } from "node:util";
import { environmentOf } from "../host/environment.ts";

export type Color = "green" | "yellow" | "red";
/** Wraps the text in the escape codes for a color. */
export type Paint = (color: Color | undefined, text: string) => string;

export const unpainted: Paint = (_color, text) => text;

/** Adds colors on a terminal, unless NO_COLOR is set or the configuration turns them off. */
export function paintFor(stream: { readonly isTTY?: boolean }, preference: "auto" | "never" | undefined): Paint {
  if (stream.isTTY !== true || preference === "never" || !environmentOf().isColorWanted) return unpainted;
  return (color, text) => (color === undefined ? text : styleText(color, text, { validateStream: false }));
}

/** The color for the state of a peer, a service or a license. */
export function colorOfState(state: string): Color | undefined {
  switch (state) {
    case "connected":
    case "answering":
    case "up":
    case "active":
    case "valid":
      return "green";
    case "degraded":
    case "warning":
    case "grace":
      return "yellow";
    case "unreachable":
    case "down":
    case "inactive":
    case "revoked":
    case "read_only":
    case "suspended":
      return "red";
    default:
      return undefined;
  }
}

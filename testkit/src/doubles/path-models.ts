/** The emulator's models of jitter and of a mobile uplink, for paths on virtual time. */
export { Jitter } from "../../../examples/quickstart/emulator/jitter.ts";
export { varyingTrace } from "../../../examples/quickstart/emulator/varying-rate.ts";

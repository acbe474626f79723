import { loadSdNotify } from "@arctic/dataplane";
import type { NotifySettings } from "./base/config/config.ts";
import type { Clock } from "./base/host/clock.ts";

/** The service manager that started this process, if it asks for notifications (sd_notify(3)). */
export interface ServiceManager {
  ready(status: string): void;
  stopping(): void;
}

/**
 * Connects to the manager's unix datagram socket. While the event loop runs, the agent pings the watchdog twice per
 * interval. Throws an Error if it has no socket to send with.
 */
export async function connectServiceManager(settings: NotifySettings, clock: Clock): Promise<ServiceManager> {
  const send = (await loadSdNotify()).notifierFor(settings.socket);
  if (settings.watchdogMs !== undefined) clock.every(settings.watchdogMs / 2, () => send("WATCHDOG=1"));
  return {
    ready: (status) => send(`READY=1\nSTATUS=${status.replaceAll("\n", " ")}`),
    stopping: () => send("STOPPING=1\nSTATUS=stopping"),
  };
}

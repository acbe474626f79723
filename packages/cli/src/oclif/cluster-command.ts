import { ApiError, type Client, ConnectionError, type Device } from "@arctic/client";
import { failureFromClient } from "../session/client-failure.ts";
import { beginBatch, closeClients } from "../session/clients.ts";
import { watchFiles } from "../session/file-watch.ts";
import { type ClusterSession, openSession, type SessionKind } from "../session/session.ts";
import { BaseCommand, type GlobalFlags } from "./base-command.ts";

/** The base of commands that call an agent. It translates the errors of API clients, and closes the clients at the end. */
export abstract class ClusterCommand extends BaseCommand {
  #reportFiles: ((said: readonly string[]) => Promise<void>) | undefined;
  /** The effects that the operator has seen before the change. */
  protected saidEffects: readonly string[] = [];

  protected override async init(): Promise<void> {
    await super.init();
    beginBatch((this.id ?? "arctic").replaceAll(":", " "));
  }

  /** Opens the client that flags, environment and configuration describe. See `openSession`. */
  protected connect(flags: GlobalFlags, kind: SessionKind = "authenticated"): Promise<ClusterSession> {
    return openSession(flags, kind);
  }

  /** Call this before a change. When the command ends, it warns about the device files that have become outdated. */
  protected async watchDeviceFiles(client: Client, devices?: readonly Device[]): Promise<void> {
    this.#reportFiles = await watchFiles(client, devices);
  }

  protected override async catch(error: Error): Promise<never> {
    throw failureFromClient(error);
  }

  protected override async finally(error: Error | undefined): Promise<void> {
    // Skip the report if a single request failed: either nothing changed or the agent is gone. A plan that fails
    // halfway has made changes, so it is reported.
    if (!(error instanceof ApiError || error instanceof ConnectionError)) await this.#reportFiles?.(this.saidEffects);
    closeClients();
  }
}

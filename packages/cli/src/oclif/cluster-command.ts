import { failureFromClient } from "../session/client-failure.ts";
import { beginBatch, closeClients } from "../session/clients.ts";
import { openSession, type Session, type SessionKind } from "../session/session.ts";
import { BaseCommand, type GlobalFlags } from "./base-command.ts";

/** The base of commands that call an agent. It translates the errors of API clients, and closes the clients at the end. */
export abstract class ClusterCommand extends BaseCommand {
  protected override async init(): Promise<void> {
    await super.init();
    beginBatch((this.id ?? "arctic").replaceAll(":", " "));
  }

  /** Opens the client that flags, environment and configuration describe. See `openSession`. */
  protected connect(flags: GlobalFlags, kind: SessionKind = "authenticated"): Promise<Session> {
    return openSession(flags, kind);
  }

  protected override async catch(error: Error): Promise<never> {
    throw failureFromClient(error);
  }

  protected override async finally(): Promise<void> {
    closeClients();
  }
}

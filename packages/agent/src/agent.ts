/** The agent as programs and `main.ts` see it. */

import * as nodeCrypto from "node:crypto";
import { type Crypto, cryptoFromNode, type Notice } from "@arctic/core";
import { lastCrashIn, RecentLines } from "@arctic/dataplane";
import { type AgentConfig, settingsForNextStart } from "./base/config/settings.ts";
import { type Clock, systemClock } from "./base/host/clock.ts";
import { createLog } from "./base/host/log.ts";
import { type AgentStatus, type RunningAgent, startRunning } from "./running-agent.ts";

/** Shared by all agents in a process. */
/** An agent's dependencies. The defaults are those of the host. */
export interface AgentParts {
  readonly clock?: Clock;
  /** Defaults to Node's crypto module. */
  readonly crypto?: Crypto;
  /** Gets all notices from core, such as changed records. */
  readonly onNotice?: (notice: Notice) => void;
  /** Writes a log line. Standard error by default. */
  readonly writeLog?: (line: string) => void;
}

export interface Agent {
  /** Throws an Error if the host's state or configuration is invalid. In that case nothing is left running. */
  start(): Promise<void>;
  /** Stops the agent within five seconds. Acknowledged writes are not lost. */
  stop(): Promise<void>;
  /** Applies the settings that can change while the agent runs. The log names the others, which need a restart. */
  reload(config: AgentConfig): void;
  /** Logs why a new configuration is invalid, and keeps the current configuration. */
  refuseConfig(problems: readonly string[]): void;
  status(): AgentStatus;
}

/** The composition root: it passes the clock, the cryptography and the log to all other parts. */
export function createAgent(config: AgentConfig, parts: AgentParts = {}): Agent {
  const clock = parts.clock ?? systemClock;
  const crypto = parts.crypto ?? cryptoFromNode(nodeCrypto);
  const write = parts.writeLog ?? ((line: string) => void process.stderr.write(line));
  const recent = new RecentLines();
  const remember = (line: string) => {
    recent.add(line);
    write(line);
  };
  const log = createLog({ format: config.logFormat, level: config.logLevel, write: remember });
  let running: RunningAgent | undefined;
  let present = config;

  return {
    async start() {
      if (running !== undefined) throw new Error("the agent is already running");
      const logTexts = () => {
        const crash = lastCrashIn(present.stateDir);
        return [
          { name: "agent log", text: recent.text },
          ...(crash === undefined ? [] : [{ name: "agent's last crash", text: crash }]),
        ];
      };
      running = await startRunning(() => present, { clock, crypto, log, logTexts, onNotice: parts.onNotice });
    },
    async stop() {
      const ending = running;
      running = undefined;
      await ending?.stop();
    },
    reload(next) {
      const waiting = settingsForNextStart(present, next);
      const { advertise, logLevel, webhookUrl, webhookFormat } = next;
      present = { ...present, advertise, logLevel, webhookUrl, webhookFormat };
      log.setLevel(next.logLevel);
      running?.configChanged();
      log.info("config.reloaded", { log_level: next.logLevel, advertise: next.advertise });
      if (waiting.length > 0) log.warn("config.needs_restart", { settings: waiting });
    },
    refuseConfig: (problems) => log.error("config.refused", { problems }),
    status: () => running?.status() ?? { phase: "stopped", port: 0, tlsFingerprint: undefined, peerId: undefined },
  };
}

import type { Crypto, Notice } from "@arctic/core";
import { Counter, Histogram, Registry } from "prom-client";
import type { StoreMeters } from "../../storage/store/guarded-store.ts";
import { METRICS, type MetricName } from "./table.ts";

/** Counters that the agent keeps while it runs. `api/pipeline/metrics.ts` reads all other values on request. */
export interface Meters extends StoreMeters {
  readonly registry: Registry;
  /** Counts a notice from core. */
  noticed(notice: Notice): void;
  /** Wraps a crypto provider and counts its signatures. */
  crypto(crypto: Crypto): Crypto;
}

/** A metric's name, help and labels, as the Prometheus client takes them. */
export function describedAs(name: MetricName) {
  const { help, labels } = METRICS[name];
  return { name: `arctic_${name}`, help, labelNames: [...labels] };
}

export function createMeters(): Meters {
  const registry = new Registry();
  const registers = [registry];
  const counter = (name: MetricName) => new Counter({ ...describedAs(name), registers });
  const merged = counter("records_merged_total");
  const ended = counter("records_ended_total");
  const refused = counter("refused_total");
  const equivocations = counter("equivocations_total");
  const links = counter("links_total");
  const linksClosed = counter("links_closed_total");
  const failedDials = counter("peers_unreachable_total");
  const checks = counter("signature_checks_total");
  const valid = checks.labels("valid");
  const invalid = checks.labels("invalid");
  const signed = counter("signatures_made_total");
  const failedCommits = counter("storage_failures_total");
  const commitSeconds = new Histogram({
    name: "arctic_storage_commit_seconds",
    help: "Time to store a change, or several at once, on disk",
    buckets: [0.001, 0.003, 0.01, 0.03, 0.1, 0.3, 1, 3],
    registers,
  });

  return {
    registry,
    commitSeconds,
    failedCommits,
    noticed(notice) {
      switch (notice.type) {
        case "applied":
          merged.inc({ from: notice.from === undefined ? "here" : "peers" }, notice.records.length);
          ended.inc(notice.dropped.length);
          return;
        case "refused":
          refused.inc({ reason: notice.rejection.code }, notice.count);
          return;
        case "equivocation":
          equivocations.inc();
          return;
        case "peer_linked":
          links.inc({ direction: notice.direction });
          return;
        case "peer_unlinked":
          linksClosed.inc();
          return;
        case "peer_unreachable":
          failedDials.inc();
          return;
      }
    },
    crypto: (crypto) => ({
      ...crypto,
      sign(secretKey, message) {
        signed.inc();
        return crypto.sign(secretKey, message);
      },
      verify(publicKey, message, signature) {
        const isValid = crypto.verify(publicKey, message, signature);
        (isValid ? valid : invalid).inc();
        return isValid;
      },
    }),
  };
}

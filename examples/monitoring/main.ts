import { writeFileSync } from "node:fs";
import { alertRules } from "./alerts.ts";
import { grafanaDashboard } from "./monitoring.ts";

/** Writes the generated files again, after a change of the table of metrics. */
writeFileSync(new URL("alerts.yaml", import.meta.url), alertRules());
writeFileSync(new URL("grafana.json", import.meta.url), `${JSON.stringify(grafanaDashboard(), null, 2)}\n`);

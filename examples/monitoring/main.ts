import { writeFileSync } from "node:fs";
import { alertRules } from "./alerts.ts";
import { grafanaDashboard } from "./monitoring.ts";

/** Regenerates the generated files. Run this after changing the table of metrics. */
writeFileSync(new URL("alerts.yaml", import.meta.url), alertRules());
writeFileSync(new URL("grafana.json", import.meta.url), `${JSON.stringify(grafanaDashboard(), null, 2)}\n`);

import { METRICS, type Metric } from "../../packages/agent/src/monitoring/metrics/table.ts";

const rows = Object.entries<Metric>(METRICS);

/** Returns an expression from the table of metrics, with the metric's name substituted for `METRIC`. */
function expressionOf(text: string, name: string): string {
  return text.replaceAll("METRIC", `arctic_${name}`);
}

const WIDTH = 24;
const HEIGHT = 8;

/** A dashboard for Grafana, from the table of metrics. */
export function grafanaDashboard(): object {
  const datasource = { type: "prometheus", uid: "$datasource" };
  const panels: object[] = [];
  let y = 0;
  for (const group of ["Cluster", "Services", "Agents"]) {
    panels.push({ type: "row", title: group, collapsed: false, gridPos: { x: 0, y, w: WIDTH, h: 1 }, panels: [] });
    y += 1;
    const shown = rows.flatMap(([name, { panel, type }]) => (panel?.group === group ? [{ name, type, panel }] : []));
    const w = WIDTH / shown.length;
    for (const [index, { name, type, panel }] of shown.entries()) {
      const { title, unit, legend } = panel;
      const expression = expressionOf(panel.expression ?? (type === "counter" ? "rate(METRIC[5m])" : "METRIC"), name);
      panels.push({
        type: "timeseries",
        title,
        datasource,
        gridPos: { x: index * w, y, w, h: HEIGHT },
        fieldConfig: { defaults: { unit, min: 0 }, overrides: [] },
        targets: [{ refId: "A", datasource, expr: named(expression, legend), legendFormat: legend }],
      });
    }
    y += HEIGHT;
  }
  return {
    title: "Arctic",
    uid: "arctic",
    tags: ["arctic"],
    schemaVersion: 39,
    refresh: "30s",
    time: { from: "now-6h", to: "now" },
    templating: { list: [{ name: "datasource", type: "datasource", query: "prometheus" }] },
    panels: panels.map((panel, index) => ({ id: index + 1, ...panel })),
  };
}

/** Adds the label `name` to the expression if the legend uses it. The other metrics carry only ids. */
function named(expression: string, legend: string): string {
  if (!legend.includes("{{name}}")) return expression;
  const [id, names] = expression.includes("service") ? ["service_id", "service_info"] : ["peer_id", "peer_info"];
  return `(${expression}) * on (${id}) group_left (name) max by (${id}, name) (arctic_${names})`;
}

import { expect, test } from "vitest";
import { localSettingsFrom } from "../../src/session/local-settings.ts";

test.each([
  ["", "", "https://127.0.0.1:8080"],
  ["# api_port: 8443\n", "", "https://127.0.0.1:8080"],
  ["api_port: 8443 # the web server has 8080\r\n", "", "https://127.0.0.1:8443"],
  ["api_port: 8443\n", 'API_PORT="9443"\n', "https://127.0.0.1:9443"],
  ["api_host: 0.0.0.0\n", "", "https://127.0.0.1:8080"],
  ["api_host: fd00::1\napi_port: '8443'\n", "", "https://[fd00::1]:8443"],
  ["api_port: 0\n", "", "https://127.0.0.1:8080"],
  ["api_port: [8443\n", "", "https://127.0.0.1:8080"],
])("the file %j and the environment %j lead to %s", (yaml, environment, url) => {
  expect(localSettingsFrom(yaml, environment).url).toBe(url);
});

test("the state directory follows the agent's setting", () => {
  expect(localSettingsFrom("state_dir: /srv/arctic\n", "").stateDir).toBe("/srv/arctic");
});

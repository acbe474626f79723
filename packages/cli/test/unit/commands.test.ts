import { expect, test } from "vitest";
import { loadConfig } from "../../src/run.ts";

const commands = (await loadConfig()).commands.filter(({ id, hiddenAliases }) => !hiddenAliases.includes(id));

test.each(commands.map((command) => [command.id, command] as const))("%s describes itself", (_, command) => {
  expect(command.summary).toMatch(/^[A-Z].*\.$/);
  expect(command.examples?.length).toBeGreaterThan(0);
  for (const example of command.examples ?? []) expect(example).toContain(`arctic ${command.id.replace(":", " ")}`);
  for (const flag of Object.values(command.flags)) expect(flag.summary).toMatch(/\.$/);
});

test("no command reads an argument from stdin", async () => {
  for (const command of commands) {
    const { args } = await command.load();
    for (const arg of Object.values(args)) expect([command.id, arg.ignoreStdin]).toEqual([command.id, true]);
  }
});

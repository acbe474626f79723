import { describe, expect, it } from "vitest";
import { commandFromArguments } from "../../src/base/config/command-line.ts";

describe("the command line of arctic-agent", () => {
  it.each([
    [[], { type: "run", configPath: undefined }],
    [["--config", "a.yaml"], { type: "run", configPath: "a.yaml" }],
    [["--config=a.yaml", "backup", "b"], { type: "backup", file: "b", configPath: "a.yaml" }],
    [["restore", "b", "--config", "a.yaml"], { type: "restore", file: "b", configPath: "a.yaml" }],
    [["--help"], { type: "help" }],
    [["backup", "-h"], { type: "help" }],
    [["--version"], { type: "version" }],
  ])("understands %j", (args, command) => {
    expect(commandFromArguments(args)).toEqual(command);
  });

  it.each([
    [["--config"], "Option '--config <value>' argument missing"],
    [["--config="], "--config needs a file"],
    [["--config", "--version"], "Option '--config' argument is ambiguous"],
    [["--config", "a", "--config", "b"], "--config is given twice"],
    [["backup"], "backup needs one file: arctic-agent backup FILE"],
    [["restore", "a", "b"], "restore needs one file: arctic-agent restore FILE"],
    [["start"], "arctic-agent has no command start"],
    [["-v"], "Unknown option '-v'"],
  ])("refuses %j and says why", (args, problem) => {
    expect(commandFromArguments(args)).toEqual({ type: "wrong", problem: `${problem}: see arctic-agent --help` });
  });
});

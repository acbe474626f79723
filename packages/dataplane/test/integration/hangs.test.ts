import { spawn } from "node:child_process";
import { once } from "node:events";
import { setTimeout as sleep } from "node:timers/promises";
import { afterEach, beforeEach, expect, test, vi } from "vitest";
import { HUNG, isStopped, makesProgress, runsEventLoop, watchForHang } from "../../src/base/linux/hangs.ts";
import { createRunner } from "../../src/base/linux/runner.ts";

beforeEach(() => void vi.useFakeTimers({ toFake: ["setInterval", "clearInterval"] }));
afterEach(() => void vi.useRealTimers());

test("a child hangs after ten silent seconds in a row, and is reported once", () => {
  const showsLife = vi.fn(() => false);
  const onHang = vi.fn();
  watchForHang(showsLife, onHang);
  vi.advanceTimersByTime(9000);
  showsLife.mockReturnValueOnce(true);
  vi.advanceTimersByTime(10_000);
  expect(onHang).not.toHaveBeenCalled();
  vi.advanceTimersByTime(60_000);
  expect(onHang).toHaveBeenCalledOnce();
});

test.each(["exec sleep 1000", "kill -STOP $$"])("the runner ends a program that hangs: %s", async (script) => {
  const running = createRunner().run(["sh", "-c", script]);
  while (vi.getTimerCount() > 0) {
    vi.advanceTimersByTime(1000);
    await sleep(1);
  }
  expect(await running).toMatchObject({ code: 124, stderr: `ended: ${HUNG}` });
});

test("a program that computes does not hang, however long it takes, until it is stopped", async () => {
  const child = spawn("sh", ["-c", "echo started; while :; do :; done"]);
  try {
    await once(child.stdout, "data");
    const onHang = vi.fn();
    watchForHang(makesProgress(child.pid), onHang);
    vi.advanceTimersByTime(100_000);
    expect(onHang).not.toHaveBeenCalled();
    child.kill("SIGSTOP");
    while (!isStopped(child.pid)) await sleep(1);
    vi.advanceTimersByTime(11_000);
    expect(onHang).toHaveBeenCalledOnce();
  } finally {
    child.kill("SIGKILL");
  }
});

test("a silent worker that waits for the CPU or computes does not hang, but a stopped one does", async () => {
  const child = spawn("sh", ["-c", "echo started; while :; do :; done"]);
  try {
    await once(child.stdout, "data");
    const onHang = vi.fn();
    watchForHang(
      runsEventLoop(child.pid, () => false),
      onHang,
    );
    vi.advanceTimersByTime(100_000);
    expect(onHang).not.toHaveBeenCalled();
    child.kill("SIGSTOP");
    while (!isStopped(child.pid)) await sleep(1);
    vi.advanceTimersByTime(11_000);
    expect(onHang).toHaveBeenCalledOnce();
  } finally {
    child.kill("SIGKILL");
  }
});

test("a silent worker shows no life once it has used up its CPU time, until its next message", async () => {
  const child = spawn("sh", ["-c", "echo started; while :; do :; done"]);
  try {
    await once(child.stdout, "data");
    const wasHeard = vi.fn(() => false);
    const showsLife = runsEventLoop(child.pid, wasHeard, 50);
    while (showsLife()) await sleep(10);
    wasHeard.mockReturnValueOnce(true);
    expect([showsLife(), showsLife()]).toEqual([true, true]);
  } finally {
    child.kill("SIGKILL");
  }
});

import { spawn } from "node:child_process";
import { once } from "node:events";
import { createInterface } from "node:readline";
import type { Browser, Page } from "playwright-core";

const WAIT_MS = 90_000;

/** Uses the example as two people do. Rejects if a page or the server does not show what it should. */
export async function playTasks(browser: Browser, main: string, cwd: string): Promise<void> {
  const server = spawn(process.execPath, [main, "0"], { cwd, stdio: ["pipe", "pipe", "inherit"] });
  const lines: string[] = [];
  createInterface({ input: server.stdout }).on("line", (line) => lines.push(line));
  const links = () => lines.flatMap((line) => /^Open (.*)/.exec(line)?.[1] ?? []);
  const serverHas = (title: string) =>
    until(`the server to have "${title}"`, () => lines.at(-1) === `tasks: ["${title}"]`);
  const errors: string[] = [];
  const openProfile = async () => {
    const profile = await browser.newContext();
    profile.setDefaultTimeout(WAIT_MS);
    profile.on("weberror", (error) => errors.push(error.error().message));
    return async (url: string) => {
      const page = await profile.newPage();
      await page.goto(url);
      return page;
    };
  };
  try {
    server.stdin.write("\n");
    await until("two links", () => links().length === 2);
    const [annasLink = "", bensLink = ""] = links();

    // The cursor stays in place while each key is saved.
    const openAnnasTab = await openProfile();
    const first = await openAnnasTab(annasLink);
    await first.getByRole("button", { name: "Add a task" }).click();
    await type(first, "End", "drill");
    await type(first, "Home", "buy a big ");
    await shows(first, "buy a big drill");

    // A second tab needs no invite, and the server gets its changes.
    const second = await openAnnasTab(new URL(annasLink).origin);
    await shows(second, "buy a big drill");
    await type(second, "End", " today");
    await shows(first, "buy a big drill today");
    await serverHas("buy a big drill today");

    await first.reload();
    await shows(first, "buy a big drill today");
    await second.close();
    await type(first, "Home", "do ");
    await serverHas("do buy a big drill today");

    // A second person cannot reuse the link, and joins with a new link.
    const openBensTab = await openProfile();
    await (await openBensTab(annasLink)).getByRole("alert").filter({ hasText: "was used before." }).waitFor();
    await shows(await openBensTab(bensLink), "do buy a big drill today");
    if (errors.length > 0) throw new Error(`a page threw: ${errors.join("; ")}`);
  } finally {
    if (server.kill("SIGKILL")) await once(server, "exit");
  }
}

async function type(page: Page, from: "Home" | "End", text: string): Promise<void> {
  await page.bringToFront();
  await page.getByLabel("Title").press(from);
  await page.keyboard.type(text);
}

async function shows(page: Page, title: string): Promise<void> {
  await page.getByRole("status").filter({ hasText: "Connected" }).waitFor();
  await until(`a page to show "${title}"`, async () => (await page.getByLabel("Title").inputValue()) === title);
}

async function until(what: string, isDone: () => boolean | Promise<boolean>): Promise<void> {
  const end = performance.now() + WAIT_MS;
  while (!(await isDone())) {
    if (performance.now() > end) throw new Error(`waited in vain for ${what}`);
    await new Promise((resolve) => setTimeout(resolve, 50));
  }
}

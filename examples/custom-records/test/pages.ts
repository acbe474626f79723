import type { BrowserContext, Locator, Page } from "playwright-core";

/** The pages of two people in one browser. */
export interface TwoPages {
  readonly alice: Page;
  readonly bob: Page;
}

/** Opens the page as one person and waits until it is ready. */
export async function openAs(context: BrowserContext, url: string, name: string): Promise<Page> {
  const page = await context.newPage();
  page.setDefaultTimeout(60_000);
  await page.goto(`${url}/?name=${name}`);
  await page.getByLabel("New note").waitFor();
  return page;
}

/** Opens the pages of alice and bob, and has alice add bob. */
export async function openLinked(context: BrowserContext, url: string): Promise<TwoPages> {
  const [alice, bob] = await Promise.all([openAs(context, url, "alice"), openAs(context, url, "bob")]);
  await press(alice, "Add bob");
  await Promise.all([untilLinked(alice), untilLinked(bob)]);
  return { alice, bob };
}

/** Clicks a button. Brings the tab to the front first: background tabs redraw once a second, which delays clicks. */
export async function press(page: Page, name: string, within: Page | Locator = page): Promise<void> {
  await page.bringToFront();
  await within.getByRole("button", { name, exact: true }).click();
}

/** Waits until the page has links to `others` people. */
export function untilLinked(page: Page, others = 1): Promise<void> {
  return page
    .locator("#people .linked")
    .nth(others - 1)
    .waitFor();
}

export async function write(page: Page, text: string): Promise<void> {
  await page.getByLabel("New note").fill(text);
  await press(page, "Add note");
  await noteWith(page, text).waitFor();
}

export function noteWith(page: Page, text: string): Locator {
  return page.locator("#notes > li").filter({ hasText: text });
}

/**
 * Returns the author and text of each note on the page, newest first. Reads all notes in a single step,
 * because notes may disappear.
 */
export function notesOf(page: Page): Promise<string[]> {
  return page.locator("#notes > li").evaluateAll((notes) =>
    notes.map((note) => {
      const [author, text] = [".name", ".text"].map((part) => note.querySelector(part)?.textContent);
      return `${author}: ${text}`;
    }),
  );
}

import { existsSync, globSync, readFileSync } from "node:fs";
import { dirname, join } from "node:path";
import { expect, test } from "vitest";

const filesOf = (pattern: string): string[] =>
  globSync(`**/${pattern}`, { exclude: ["**/node_modules", "**/dist", "build", "var"] });

const proseOf = (path: string): string => readFileSync(path, "utf8").replace(/^```[\s\S]*?^```/gm, "");

/** The anchors that GitHub gives a page's headings. */
const anchorsOf = (path: string): string[] =>
  [...proseOf(path).matchAll(/^#+ (.+)$/gm)].map(([, title = ""]) =>
    title
      .toLowerCase()
      .replace(/[^\p{L}\p{N} _-]/gu, "")
      .replaceAll(" ", "-"),
  );

function leadsSomewhere(from: string, link: string): boolean {
  const [file = "", anchor] = link.split("#");
  const path = file === "" ? from : join(dirname(from), file);
  return existsSync(path) && (anchor === undefined || anchorsOf(path).includes(anchor));
}

test("every link between pages leads to a file and a heading", () => {
  const broken = filesOf("*.md").flatMap((page) =>
    [...proseOf(page).matchAll(/(?:\]\(|<img src=")(?!\w+:)([^)"\s]+)[)"]/g)]
      .filter(([, link = ""]) => !leadsSomewhere(page, link))
      .map(([, link]) => `${page}: ${link}`),
  );
  expect(broken).toEqual([]);
});

test("every page that a program or a comment names exists", () => {
  const broken = filesOf("*.{ts,tsx,sh,yaml,service}").flatMap((file) =>
    [...readFileSync(file, "utf8").matchAll(/\bdocs\/[\w/-]+\.md(?:#[\w-]+)?/g)]
      .filter(([link]) => !leadsSomewhere("README.md", link))
      .map(([link]) => `${file}: ${link}`),
  );
  expect(broken).toEqual([]);
});

test("the manual's index lists every page", () => {
  const index = readFileSync("docs/README.md", "utf8");
  expect(globSync("*/*.md", { cwd: "docs" }).filter((page) => !index.includes(`(${page})`))).toEqual([]);
});

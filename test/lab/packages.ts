import { join } from "node:path";
import { release } from "../../packaging/release.ts";
import type { Packages } from "./package-test.ts";

/** The packages that `npm run package` built. */
export function builtPackages(
  architecture: string = process.arch === "x64" ? "amd64" : process.arch,
): Omit<Packages, "previous"> {
  const folder = join(import.meta.dirname, "../../build/packages");
  return {
    current: join(folder, `arctic_${release.version}_${architecture}.deb`),
    rpm: join(folder, `arctic-${release.version}-1.${process.arch === "x64" ? "x86_64" : "aarch64"}.rpm`),
    tarball: join(folder, `arctic-${release.version}-linux-${process.arch}.tar.gz`),
  };
}

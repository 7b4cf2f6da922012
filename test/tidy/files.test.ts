/** A file that a user names is read through `platform/files/WholeFile.ts`, which has a limit. */
import { readFileSync } from "node:fs"
import { join } from "node:path"
import { expect, it } from "vitest"
import { inSource, PACKAGES } from "./Layers.ts"
import { listFiles, REPOSITORY } from "./Source.ts"

/** These read only what the kernel or chronik-effect itself has written, in places that no flag names. */
const OWN_FILES = [
  "admin/transport/LocalCluster.ts",
  "admin/transport/LocalKey.ts",
  "cli/commands/run/Child.ts",
  "cli/process/CodeCache.ts",
  "cli/process/Foreground.ts",
  "cli/process/ParentWatch.ts",
  "platform/files/DirectoryClaim.ts",
  "platform/files/SocketOwner.ts",
  "platform/runtime/Cgroups.ts",
  "platform/runtime/Host.ts",
  "server/io/net/PortHolder.ts"
].map(inSource)

const UNLIMITED = /\breadFileSync\b|\bfs\.readFile(String)?\(|"node:stream\/consumers"/

it("reads no input without a limit", () => {
  const files = listFiles(...PACKAGES.map(inSource)).filter((path) => !OWN_FILES.includes(path))
  expect(files.filter((path) => UNLIMITED.test(readFileSync(join(REPOSITORY, path), "utf8")))).toEqual([])
})

/** Bundles the programs of the broker's threads once, as the build does. From source, each start of a thread takes a second. */
import { globSync, mkdtempSync, rmSync } from "node:fs"
import { tmpdir } from "node:os"
import { basename, join } from "node:path"
import { build } from "rolldown"

const SOURCES = join(import.meta.dirname, "../../packages/server/src/io")

export default async function setup(): Promise<(() => void) | undefined> {
  // Vitest runs this once for each project.
  if (process.env.TEST_THREADS !== undefined) return undefined
  const folder = mkdtempSync(join(tmpdir(), "chronik-threads-"))
  for (const name of globSync("*ThreadMain.ts", { cwd: SOURCES })) {
    const output = { file: join(folder, `${basename(name, ".ts")}.mjs`), codeSplitting: false }
    await build({ input: join(SOURCES, name), platform: "node", output })
  }
  process.env.TEST_THREADS = folder
  return () => {
    delete process.env.TEST_THREADS
    rmSync(folder, { recursive: true })
  }
}

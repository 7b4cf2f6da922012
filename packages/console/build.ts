/**
 * Builds the console's page, script and stylesheet as texts that the admin port serves.
 *
 * The console imports only types from the admin API, so the bundle contains none of its schemas. The build fails if the
 * gzipped bundle exceeds the size limit.
 */
import { readFileSync } from "node:fs"
import { join } from "node:path"
import { gzipSync } from "node:zlib"
import { rolldown } from "rolldown"

/** The file contents, by URL path. */
export type ConsoleFiles = Readonly<Record<string, string>>

const ROOT = import.meta.dirname
const STYLES = ["base", "parts", "pages"]
const PACKED_BYTES_MAX = 300_000

const read = (path: string): string => readFileSync(join(ROOT, path), "utf8")

export interface BuiltConsole {
  readonly files: ConsoleFiles
  /** All modules in the bundle, for the license notices. */
  readonly moduleIds: ReadonlyArray<string>
}

export async function buildConsole(): Promise<BuiltConsole> {
  const build = await rolldown({
    input: join(ROOT, "src/Main.tsx"),
    platform: "browser",
    tsconfig: join(ROOT, "tsconfig.json"),
    logLevel: "warn"
  })
  const { output } = await build.generate({ format: "esm", minify: true, comments: false })
  await build.close()
  if (output.length !== 1) throw new Error("The console must build to a single script.")
  const files = {
    "/": read("index.html"),
    "/console/console.js": output[0].code,
    "/console/console.css": STYLES.map((name) => read(`style/${name}.css`)).join("\n"),
    "/console/icon.svg": read("icon.svg")
  }
  const packedBytes = gzipSync(Object.values(files).join("")).length
  if (packedBytes > PACKED_BYTES_MAX) {
    throw new Error(`The console is ${packedBytes} bytes after gzip, which exceeds the limit of ${PACKED_BYTES_MAX}.`)
  }
  return { files, moduleIds: output[0].moduleIds }
}

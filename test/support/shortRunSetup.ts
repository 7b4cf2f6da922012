/** Saves CPU time in the short run's tests of real brokers. The full run starts threads from source, and leaves kafkajs as it is. */
import { createRequire } from "node:module"
import { basename, join } from "node:path"
import { pathToFileURL } from "node:url"
import { codecThreadSource } from "../../packages/server/src/io/CodecThreadSource.ts"
import { rulesThreadSource } from "../../packages/server/src/io/RulesThreadSource.ts"
import { tlsThreadSource } from "../../packages/server/src/io/TlsThreadSource.ts"

// Vitest runs this for each test file, and files share a process.
if (tlsThreadSource.pathname.endsWith(".ts")) {
  for (const source of [codecThreadSource, rulesThreadSource, tlsThreadSource])
    source.href = pathToFileURL(join(process.env.TEST_THREADS!, `${basename(source.pathname, ".ts")}.mjs`)).href

  // kafkajs 2.2.4 checks an empty request queue every millisecond, which takes 5 % of a core.
  const { prototype } = createRequire(import.meta.url)("kafkajs/src/network/requestQueue")
  const schedule: () => void = prototype.scheduleCheckPendingRequests
  prototype.scheduleCheckPendingRequests = function (this: { readonly pending: ReadonlyArray<unknown> }): void {
    if (this.pending.length > 0) schedule.call(this)
  }
}

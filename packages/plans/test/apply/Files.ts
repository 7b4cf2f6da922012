/** Files for the tests of `apply`. */
import { mkdtempSync, rmSync, writeFileSync } from "node:fs"
import { tmpdir } from "node:os"
import { join } from "node:path"
import { onTestFinished } from "vitest"

/** Writes a file, and others beside it, for the current test. Returns the path of the first. */
export function fileWith(
  content: string | Uint8Array,
  others: Readonly<Record<string, string | Uint8Array>> = {}
): string {
  const directory = mkdtempSync(join(tmpdir(), "chronik-apply-"))
  onTestFinished(() => rmSync(directory, { recursive: true }))
  for (const [name, data] of Object.entries({ ...others, "kafka.yaml": content }))
    writeFileSync(join(directory, name), data)
  return join(directory, "kafka.yaml")
}

export const SAMPLE = `topics:
  orders:
    partitions: 3
    configs:
      retention.ms: 7d
      cleanup.policy: [compact, delete]
      min.cleanable.dirty.ratio: 0.00010
      preallocate: False
  007:
users:
  alice:
    passwordFile: alice.txt
acls:
  - principal: alice
    topic: orders*
    operations: [read, write]
quotas:
  - user: alice
    limits:
      producer_byte_rate: 1MB
`

export const manyTopics = (count: number, fields: string): string =>
  `topics:\n${Array.from({ length: count }, (_, i) => `  topic-${i}: { ${fields} }\n`).join("")}`

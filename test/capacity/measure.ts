/**
 * Measures what stored state costs, and how much of it a small node takes.
 *
 *     npm run bench -- capacity [--nodes 3] [--only offsets,user]
 *     npm run bench -- capacity --fill 512 [--entry OTHER_CHECKOUT/packages/cli/dist/main.cjs]
 *
 * The first form prints each entry's estimated and measured heap. The second fills a fresh node of that many MiB with each
 * kind of entry, until the node rejects it or dies.
 */
import { parseArgs } from "node:util"
import { createTopic, PARTITIONS, repeat, TOPIC, withRetries } from "./Bugs.ts"
import { bytesPerEntry, startMeasured } from "./Estimates.ts"
import { ROWS } from "./Kinds.ts"
import { SmallNodes } from "./SmallNodes.ts"

const text = { type: "string" } as const
const { values } = parseArgs({ options: { nodes: text, only: text, fill: text, entry: text } })
const count = values.nodes === "3" ? 3 : 1
const rows = ROWS.filter(({ label, isOnlyMeasured }) =>
  values.only === undefined ? values.fill === undefined || !isOnlyMeasured : values.only.split(",").includes(label)
)

if (values.fill === undefined) {
  console.log("| Entry | Estimated bytes | Measured bytes | Ratio |\n|---|---|---|---|")
  for (const row of rows) {
    await using nodes = await startMeasured(count)
    const { estimated, measured } = await bytesPerEntry(nodes, row)
    console.log(`| ${row.what} | ${estimated} | ${measured} | ${(estimated / measured).toFixed(2)} |`)
  }
} else {
  console.log("| Entry | Accepted | Then the node |\n|---|---|---|")
  for (const { label, what, bug } of rows) {
    await using nodes = await SmallNodes.start({ count, mib: Number(values.fill), entry: values.entry })
    await withRetries(createTopic(PARTITIONS), nodes, TOPIC)
    const { accepted, rejection } = await repeat(nodes, label, bug)
    const node = nodes.running[0]
    const hasDied = nodes.running.length < count
    const heap = hasDied ? 0 : Math.round((await nodes.liveBytes(node!)).heap / 2 ** 20)
    const end = hasDied ? "dies" : `rejects with code ${rejection?.errorCode}, at a live heap of ${heap} MiB`
    console.log(`| ${what} | ${accepted} | ${end} |`)
  }
}

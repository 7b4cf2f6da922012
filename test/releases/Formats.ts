/** The formats of data directories. */
import { readFileSync } from "node:fs"
import { resolve } from "node:path"
import type { BrokerProcess } from "../support/BrokerProcess.ts"
import { Nodes } from "../support/cluster/Nodes.ts"

export const formatOf = ({ dataDir }: BrokerProcess): number =>
  JSON.parse(readFileSync(resolve(dataDir, "node.json"), "utf8")).format

/** Returns the format of the directory that a program creates. */
export async function formatWrittenBy(entry: string): Promise<number> {
  const single = await Nodes.make({ links: false, count: 1, admin: true, entry })
  try {
    await single.start()
    return formatOf(single.processes[0]!)
  } finally {
    await single.dispose()
  }
}

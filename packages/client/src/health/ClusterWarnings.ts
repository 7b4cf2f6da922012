/** Combines the nodes' health reports into warnings: conditions that an operator should know, even in a healthy cluster. */
import type { HealthItem } from "@chronik-effect/core/node/HealthReport.ts"

type Reported = HealthItem & { readonly node: number }

const nodesOf = (items: ReadonlyArray<Reported>): string =>
  `${items.length === 1 ? "node" : "nodes"} ${items.map(({ node }) => node).join(", ")}`

export const clusterWarnings = (
  reports: ReadonlyMap<number, ReadonlyArray<HealthItem>>,
  controller: number
): ReadonlyArray<string> => {
  const items = [...reports].flatMap(([node, report]) => report.map((one): Reported => ({ ...one, node })))
  const own = items.filter((one) => one.item === "warning")
  const byMessage = Map.groupBy(own, ({ message }) => message)
  const warnings = Array.from(byMessage, ([message, alike]) => `On ${nodesOf(alike)}: ${message}`)

  const sessions = items.filter((one) => one.item === "session")
  const byTimeout = Map.groupBy(sessions, ({ timeoutMs }) => timeoutMs)
  if (byTimeout.size > 1) {
    const values = Array.from(byTimeout, ([timeoutMs, alike]) => `${timeoutMs} on ${nodesOf(alike)}`)
    warnings.push(
      `broker.session.timeout.ms is ${values.join(" and ")}. The failover time then depends on which node is the ` +
        "controller. Start all nodes with the same value."
    )
  }
  // The other nodes repeat the controller's extension, which helps if the controller itself is frozen.
  const current = sessions.find(({ node }) => node === controller) ?? sessions[0]
  if (current !== undefined && current.extensionMs > 0) {
    const { timeoutMs, extensionMs } = current
    warnings.push(
      `A node was recently silent but had not failed, so a frozen or unreachable node now keeps its partitions for ` +
        `${timeoutMs + extensionMs} ms instead of ${timeoutMs} ms. The timeout recovers by itself. If this warning ` +
        "stays, look for an overloaded host."
    )
  }
  return warnings
}

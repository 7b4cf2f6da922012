/** What the node that serves the page knows about each node. Without a controller, its metadata is old. */
import type { Success } from "../api/Calls.ts"

type View = Pick<Success<"Cluster">, "controller" | "nodes" | "problems">
type Node = View["nodes"][number]

const hasResponded = ({ release, disk }: Node): boolean => release !== undefined || disk !== undefined

/** Whether nothing confirms the view's leaders and live nodes. A node that is cut off reports itself as not alive. */
export function lacksController({ controller, nodes }: View, self: number | undefined): boolean {
  const isCutOff = nodes.some(({ node, alive }) => node === self && !alive)
  return controller === -1 || (isCutOff && !nodes.some((one) => one.node === controller && hasResponded(one)))
}

export type NodeState = "up" | "up, without a controller" | "not responding" | "down" | "unknown"

export function nodeStateOf(view: View, self: number | undefined, one: Node): NodeState {
  if (lacksController(view, self))
    return one.node === self || hasResponded(one) ? "up, without a controller" : "unknown"
  if (one.node === self) return one.alive ? "up" : "up, without a controller"
  if (!one.alive) return "down"
  return view.problems.some(({ node, kind }) => node === one.node && kind === "unreachable") ? "not responding" : "up"
}

/** Watches the nodes that the test kit starts in this process, from the moment that this module is loaded. */
import { Harness } from "@chronik-effect/testkit/harness/Harness.ts"
import { pendingReport, watchNode } from "./Stalls.ts"

const { start } = Harness.prototype

Harness.prototype.start = function (this: Harness): Promise<void> {
  this.onClose(pendingReport)
  for (const node of this.nodes) {
    const name = `test kit node ${node.values.nodeId}`
    const locate = () => (node.running ? { name, exchange: node.running.callAdmin } : "It is down or still starting.")
    this.onClose(watchNode({ name, locate }))
  }
  return start.call(this)
}

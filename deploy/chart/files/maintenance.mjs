/** Runs in place of a node that the value "maintenance" lists. The pod stays alive, but is never ready. */
import { existsSync, readFileSync } from "node:fs"
import { createServer } from "node:http"

const [node, list] = process.argv.slice(2)

console.error(`Node ${node} is in maintenance. It starts once an upgrade removes it from the value "maintenance".`)
createServer(({ url }, response) => response.writeHead(url === "/health" ? 200 : 503).end()).listen(9644)
// Process 1 receives only the signals that it handles.
process.on("SIGTERM", () => process.exit(0))
// The end of the container also ends any command that still uses the volume. Kubernetes then starts the node.
setInterval(() => {
  if (!existsSync(list) || !readFileSync(list, "utf8").split(" ").includes(node)) process.exit(0)
}, 2_000)

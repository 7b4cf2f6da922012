/**
 * How clients without an explicit address find a running `cluster dev`.
 *
 * With the default ports, the default admin address (port 9094) is node 3's Kafka port, and the default bootstrap address stops
 * working when node 1 is killed. `cluster dev` therefore lists its nodes in a file, in a folder that only its user can access. The
 * file is named after node 1's Kafka port, and clients read only the file for the default port.
 *
 * The admin client uses this module, so it has no static imports of Node's modules.
 */
import { isPrivateFolder, keyFolders } from "./LocalKey.ts"

export interface LocalNode {
  /** The Kafka address, as `host:port`. */
  readonly kafka: string
  /** The admin address, as `host:port`. */
  readonly admin: string
  /** Whether the node is running, and is neither paused nor cut off. */
  readonly ready: boolean
}

export interface LocalCluster {
  /** The `cluster dev` process. The file is stale if that process is gone. */
  readonly pid: number
  readonly nodes: ReadonlyArray<LocalNode>
}

export const DEFAULT_KAFKA_PORT = 9092
/** With at least this many nodes, the default admin port is one of the cluster's Kafka ports. */
const NODES_ON_ADMIN_PORT = 3

/**
 * Returns the path of the file that lists the nodes. It is in the temporary folder, because a home directory may be
 * shared with other hosts.
 */
export const clusterFile = (kafkaPort: number): string =>
  process.getBuiltinModule("node:path").join(keyFolders().at(-1)!, `dev-cluster-${kafkaPort}.json`)

/** Returns the nodes of this user's `cluster dev` on the default ports, or undefined if none is running. */
export function localNodes(): ReadonlyArray<LocalNode> | undefined {
  if (globalThis.process?.getBuiltinModule === undefined) return undefined
  try {
    const file = clusterFile(DEFAULT_KAFKA_PORT)
    if (!isPrivateFolder(process.getBuiltinModule("node:path").dirname(file))) return undefined
    const { pid, nodes } = JSON.parse(process.getBuiltinModule("node:fs").readFileSync(file, "utf8")) as LocalCluster
    // Signal 0 only checks that the process exists.
    process.kill(pid, 0)
    return nodes
  } catch {
    // The usual case: there is no file, or its process has exited.
    return undefined
  }
}

/** Returns node 1's Kafka address, or the addresses of all nodes while node 1 is not ready. */
export function localBootstrap(): string | undefined {
  const nodes = localNodes()
  return nodes?.[0]?.ready ? nodes[0].kafka : nodes?.map(({ kafka }) => kafka).join(",")
}

/**
 * Returns the admin address of a `cluster dev` node, preferably a ready one. Returns undefined if no dev cluster is
 * running, or if a broker outside the dev cluster listens on `defaultAddress`.
 */
export async function localAdminAddress(defaultAddress: string): Promise<string | undefined> {
  const nodes = localNodes()
  if (nodes === undefined) return undefined
  if (nodes.length < NODES_ON_ADMIN_PORT && (await isListening(defaultAddress))) return undefined
  return (nodes.find(({ ready }) => ready) ?? nodes[0])?.admin
}

const isListening = (address: string): Promise<boolean> =>
  new Promise((resolve) => {
    const [host, port] = address.split(":")
    const socket = process.getBuiltinModule("node:net").connect(Number(port), host!, () => {
      socket.destroy()
      resolve(true)
    })
    socket.once("error", () => resolve(false))
  })

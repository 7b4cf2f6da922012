/** Writes the file through which clients find a running `cluster dev` (`admin/transport/LocalCluster`). */

import { mkdirSync, writeFileSync } from "node:fs"
import { dirname } from "node:path"
import { clusterFile, type LocalCluster } from "@chronik-effect/admin/transport/LocalCluster.ts"
import { isPrivateFolder } from "@chronik-effect/admin/transport/LocalKey.ts"
import { removeFile, renameFile } from "@chronik-effect/platform/files/BusyFiles.ts"
import { warn } from "@chronik-effect/platform/terminal/Output.ts"
import type { DevNode } from "./DevNode.ts"

/**
 * Writes the list of nodes, which is removed when this process exits. Returns a function that updates the list. Call
 * this only after the nodes have bound their ports: a cluster that fails to start must not replace the file of the
 * cluster that owns those ports.
 */
export function listCluster(nodes: ReadonlyArray<DevNode>): () => void {
  const file = clusterFile(nodes[0]!.kafkaPort)
  const update = (): void => {
    const cluster: LocalCluster = {
      pid: process.pid,
      nodes: nodes.map(({ kafkaPort, admin, state }) => ({
        kafka: `127.0.0.1:${kafkaPort}`,
        admin,
        ready: state === "ready"
      }))
    }
    try {
      mkdirSync(dirname(file), { recursive: true, mode: 0o700 })
      if (!isPrivateFolder(dirname(file))) throw new Error("other users have access to its folder")
      writeFileSync(`${file}.tmp`, JSON.stringify(cluster))
      renameFile(`${file}.tmp`, file)
      if (!process.listeners("exit").includes(remove)) process.once("exit", remove)
    } catch (error) {
      warn(`Cannot write ${file}: ${(error as Error).message}. Other commands need --admin to find this cluster.`)
    }
  }
  const remove = (): void => removeFile(file)
  update()
  return update
}

/** A volume that the operator mounts on a host or keeps on the shelf. The operator never destroys one. */

import { utf8Text } from "@chronik-effect/core/base/Bytes.ts"
import type { ClusterFile } from "@chronik-effect/server/cluster/ClusterFile.ts"
import { readWhole } from "@chronik-effect/server/io/disk/Disk.ts"
import { NODE_FILE, type NodeFile } from "@chronik-effect/server/storage/directory/NodeFile.ts"
import type { SimulatedDisk } from "../../../durability/SimulatedDisk.ts"

export const DATA = "/data"

export class Volume {
  readonly name: string
  /** Whether it is a copy of another volume, from before that volume's last start. */
  readonly isOutdated: boolean
  /** While the volume is mounted, the node has the current disk. */
  disk: SimulatedDisk
  /** The cluster in which a node last served from it. The first cluster is 0. */
  servedIn: number | undefined

  constructor(name: string, disk: SimulatedDisk, isOutdated = false) {
    this.name = name
    this.disk = disk
    this.isOutdated = isOutdated
  }
}

/** Reads `node.json`. Returns undefined if no node has formatted the disk. */
export const identityOn = ({ service }: SimulatedDisk): NodeFile | undefined => {
  const path = `${DATA}/${NODE_FILE}`
  return service.exists(path) ? (JSON.parse(utf8Text(readWhole(service, path))) as NodeFile) : undefined
}

/** Returns the directory ids of a cluster's founders, if the disk is one of them. */
export const foundersOn = ({ service }: SimulatedDisk): ReadonlyArray<string> => {
  const path = `${DATA}/cluster.json`
  if (!service.exists(path)) return []
  const { voters } = JSON.parse(utf8Text(readWhole(service, path))) as ClusterFile
  return voters.map(({ directoryId }) => directoryId)
}

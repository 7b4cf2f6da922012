/** The listener names under which the releases up to 4fcd69e expect the details of a node (`PseudoEndpoints`). */

export const NAME = {
  adminAddress: "ADMIN",
  runsRegistry: "chronik-schema-registry",
  peerAddress: "PEER",
  hasArchive: "chronik-archive",
  commandLevel: "chronik-commands",
  newestFormat: "chronik-format",
  directoryKind: "chronik-directory",
  acceptedLoss: "chronik-accepted-loss",
  formerDirectories: "chronik-former-directory",
  diskProblem: "chronik-disk"
} as const

const NAMES: ReadonlyArray<string> = Object.values(NAME)

/** Returns whether a Kafka listener of this name would be mistaken for one of the node's details. */
export const isReservedListener = (name: string): boolean => NAMES.includes(name)

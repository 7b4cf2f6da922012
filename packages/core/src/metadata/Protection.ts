/**
 * Decides whether a node may start with its settings: a missing setting never lowers the protection of stored data. Each
 * node records its protecting settings in the metadata, and its next start must repeat them or state other values.
 *
 * A node on a new directory has no record of its own, so it must match every member's. Before format 21 there are no
 * records, and only stored ACLs and timelines show how a cluster was protected.
 */
import { HashMap } from "effect"
import { BrokerConfig } from "../config/BrokerConfig.ts"
import { booleanOf } from "../config/ConfigDefinition.ts"
import { ARCHIVE_RETENTION, KEEPING_CONFIGS, loweredConfigs, OFFSETS_RETENTION } from "../config/KeepingConfigs.ts"
import type { Member } from "../raft/Entry.ts"
import { flagText } from "../text/Command.ts"
import type { MetadataImage } from "./MetadataImage.ts"
import { type Protection, VARIABLES } from "./Variables.ts"

export const AUTHORIZER = "authorizer.class.name"

export interface StartListener {
  readonly name: string
  readonly protocol: string
  /** Undefined if it asks for a login. */
  readonly open:
    | {
        /** What confirms that it asks for none. */
        readonly setting: string
        /** Whether the operator has written its protocol. */
        readonly hasProtocol: boolean
        /** Whether the operator has written that it needs no client certificate. */
        readonly isWaived: boolean
      }
    | undefined
}

/** A node's settings at its start. */
export interface Start {
  readonly broker: BrokerConfig
  /** The configs whose value may be meant in another unit. Such a value lowers no protection. */
  readonly doubtful: ReadonlyArray<string>
  readonly listeners: ReadonlyArray<StartListener>
  /** `off` also stands for a node that only reads its archive. */
  readonly archive: "on" | "off" | "missing"
}

/** What the stored data says about its protection. */
export interface Stored {
  readonly records: ReadonlyArray<Protection>
  readonly hasAcls: boolean
  readonly hasArchive: boolean
}

const READ_ONLY = "archive.read.only"
const LISTENER_CONFIGS = ["listeners", "listener.security.protocol.map"]
const RECORDED: ReadonlySet<string> = new Set([
  AUTHORIZER,
  READ_ONLY,
  ...LISTENER_CONFIGS,
  ...KEEPING_CONFIGS.flatMap(({ names }) => names)
])

export const protectionOf = ({ broker, listeners, archive }: Start): Protection => ({
  configs: Object.fromEntries([...RECORDED].flatMap((name) => staticEntry(broker, name))),
  logins: Object.fromEntries(listeners.flatMap(({ name, protocol, open }) => (open ? [] : [[name, protocol]]))),
  openListeners: listeners.flatMap(({ name, open }) => (open === undefined ? [] : name)).sort(),
  hasArchive: archive === "on"
})

const staticEntry = ({ staticValues }: BrokerConfig, name: string): ReadonlyArray<[string, string]> =>
  staticValues.has(name) ? [[name, staticValues.get(name)!]] : []

/** Returns the different records of the registered nodes, in an order that depends only on their contents. */
export const protectionsOf = (image: MetadataImage): ReadonlyArray<Protection> => {
  const all = [...image.brokers.keys()].flatMap(
    (node) => VARIABLES.protection.read(image, String(node))?.settings ?? []
  )
  return [...new Map(all.map((one) => [JSON.stringify(one), one]))]
    .sort(([a], [b]) => (a < b ? -1 : 1))
    .map(([, one]) => one)
}

/** Returns whether the node may yet reject its own settings, because it has never started on this directory. */
export const isUnchecked = (image: MetadataImage, { node, directoryId }: Member): boolean =>
  image.format >= VARIABLES.protection.firstFormat &&
  VARIABLES.protection.read(image, String(node))?.directoryId !== directoryId

export const hasNeverStarted = (image: MetadataImage, node: number): boolean =>
  image.format >= VARIABLES.protection.firstFormat && !VARIABLES.protection.isSet(image, String(node))

/** Returns what a registered node must match. */
export const storedFor = (image: MetadataImage, node: number, directoryId: string): Stored => {
  const own = VARIABLES.protection.read(image, String(node))
  const records = own?.directoryId === directoryId ? [own.settings] : protectionsOf(image)
  return {
    records,
    hasAcls: !HashMap.isEmpty(image.acls),
    hasArchive:
      records.length > 0 ? records.some(({ hasArchive }) => hasArchive) : VARIABLES.ownership.keys(image).length > 0
  }
}

/** Returns what a restored cluster must match. Its topics keep the archived defaults by themselves. */
export const storedInArchive = (records: ReadonlyArray<Protection>, hasAcls: boolean): Stored => ({
  records: records.map((record) => ({
    ...record,
    configs: Object.fromEntries(
      Object.entries(record.configs).filter(([name]) =>
        [AUTHORIZER, ...LISTENER_CONFIGS, OFFSETS_RETENTION, ARCHIVE_RETENTION, "log.cleaner.enable"].includes(name)
      )
    )
  })),
  hasAcls,
  hasArchive: true
})

/** A config that has kept its value is no statement, because it may have stood behind one that is now missing. */
const hasNewValue = ({ configs }: Protection, { staticValues }: BrokerConfig, names: ReadonlyArray<string>): boolean =>
  names.some((name) => staticValues.has(name) && staticValues.get(name) !== configs[name])

function missingConfigs(record: Protection, { broker, doubtful, archive }: Start): ReadonlyArray<string> {
  const before = new BrokerConfig(
    broker.profile,
    new Map(Object.entries(record.configs)),
    broker.dynamicDefault,
    broker.dynamicOwn
  )
  return loweredConfigs(before, broker).flatMap(({ names, valueOn, deleted }) => {
    const [name, lower] = [names[0]!, valueOn(broker)]
    if (name === ARCHIVE_RETENTION && archive !== "on") return []
    const kept = `The data was kept with ${name}=${valueOn(before)}.`
    if (doubtful.includes(name))
      return `${kept} Its new value would delete ${deleted(lower)}. Correct it, or confirm it with its unit: ${name}=${lower}ms.`
    return hasNewValue(record, broker, names)
      ? []
      : `${kept} Without that setting, this node would delete ${deleted(lower)}. Set it again, or confirm the change with ${name}=${lower}.`
  })
}

function missingLogins(record: Protection, { broker, listeners }: Start): ReadonlyArray<string> {
  if (Object.keys(record.logins).length === 0 || hasNewValue(record, broker, LISTENER_CONFIGS)) return []
  const isStated = ({ name, protocol, open }: StartListener): boolean =>
    open !== undefined && (open.isWaived || (open.hasProtocol && protocol !== record.logins[name]))
  return listeners
    .filter((one) => !isStated(one))
    .flatMap(({ name, open }) =>
      open === undefined || record.openListeners.includes(name)
        ? []
        : `The data was protected by logins, but the listener ${name} would ask for none. Set the listeners and their ` +
          `logins again, or confirm the change with ${open.setting}.`
    )
}

const NO_AUTHORIZER =
  `The data was protected by ACLs, but without an authorizer every client could read and delete it. Set ${AUTHORIZER}=standard ` +
  `and super.users again, or confirm the change with an empty value: ${flagText({ "--set": `${AUTHORIZER}=` })}`

const NO_ARCHIVE =
  'The data was kept in an archive, but this node would back up nothing. Set --archive again, or confirm the change with "--archive off".'

const NO_REHEARSAL =
  `This cluster ran with ${READ_ONLY}=true, as a rehearsal does. Without that setting, its data would replace the archived ` +
  `cluster's in later restores. Set it again, or confirm the change with ${READ_ONLY}=false.`

/** Returns one message for each protection that the start would lose only because a setting is missing. */
export function missingProtection({ records, hasAcls, hasArchive }: Stored, start: Start): ReadonlyArray<string> {
  const hadAuthorizer = hasAcls || records.some(({ configs }) => configs[AUTHORIZER])
  const wasReadOnly = records.some(({ configs }) => booleanOf(configs[READ_ONLY] ?? "false"))
  return [
    ...new Set(records.flatMap((record) => [...missingConfigs(record, start), ...missingLogins(record, start)])),
    ...(hasArchive && start.archive === "missing" ? [NO_ARCHIVE] : []),
    ...(wasReadOnly && start.archive === "on" && !start.broker.staticValues.has(READ_ONLY) ? [NO_REHEARSAL] : []),
    ...(hadAuthorizer && !start.broker.staticValues.has(AUTHORIZER) ? [NO_AUTHORIZER] : [])
  ]
}

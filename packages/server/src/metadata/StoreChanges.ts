/**
 * Certificate renewal through AlterConfigs. A change of a listener's key store or trust store is tested before it is
 * committed, and takes effect afterward.
 */
import type { BrokerConfig } from "@chronik-effect/core/config/BrokerConfig.ts"
import { parseListenerKey } from "@chronik-effect/core/config/ListenerConfig.ts"
import { isStoreKey } from "@chronik-effect/core/config/SettingRule.ts"
import { type AlterConfigs, ConfigResource } from "@chronik-effect/core/metadata/Command.ts"
import { type Decision, reject } from "@chronik-effect/core/metadata/Decide.ts"
import type { MetadataImage } from "@chronik-effect/core/metadata/MetadataImage.ts"
import { changedConfigs } from "@chronik-effect/core/metadata/ReplayConfigs.ts"
import { ErrorCode } from "@chronik-effect/core/model/ErrorCode.ts"
import { Effect, Layer, Result } from "effect"
import type { LiveStores, StoreValues } from "../config/LiveStores.ts"
import { NodeConfig } from "../config/NodeConfig.ts"
import { isSmallFile } from "../io/disk/FileText.ts"
import { MetadataStore } from "./MetadataStore.ts"

const isStoreOfListener = (name: string): boolean => isStoreKey(parseListenerKey(name)?.key ?? "")

const storeValuesOf = (own: ReadonlyMap<string, string>): StoreValues =>
  new Map([...own].filter(([name]) => isStoreOfListener(name)))

export const layerStoreChanges: Layer.Layer<never, never, MetadataStore | NodeConfig> = Layer.effectDiscard(
  Effect.gen(function* () {
    const store = yield* MetadataStore
    const { liveStores, nodeId } = yield* NodeConfig
    let seen: ReadonlyMap<string, string> | undefined
    const follow = ({ brokerConfigs }: MetadataImage) => {
      const own = brokerConfigs.get(String(nodeId))
      if (own !== seen) liveStores.values = storeValuesOf(own ?? new Map())
      seen = own
    }
    follow(store.image())
    const unsubscribe = store.subscribe((_, image) => follow(image))
    yield* Effect.addFinalizer(() => Effect.sync(unsubscribe))
  })
)

/** Rejects a validated config change if it would give a port an unusable key store or trust store. */
export const withUsableStores = (
  decision: Decision<AlterConfigs>,
  broker: BrokerConfig,
  stores: LiveStores
): Decision<AlterConfigs> =>
  Result.flatMap(decision, ({ resourceType, resource, changes }) => {
    const storeChanges = changes.filter(({ name }) => isStoreOfListener(name))
    if (resourceType !== ConfigResource.BROKER || resource === "" || storeChanges.length === 0) return decision
    // Accept only small regular files. The file is read on the event loop, which a pipe or a device would block.
    const invalidFile = storeChanges.find(
      ({ name, value }) => name.endsWith(".location") && value && !isSmallFile(value)
    )
    if (invalidFile !== undefined) {
      return reject(ErrorCode.INVALID_REQUEST, `${invalidFile.name} must name a file of at most 4 MiB on this node.`)
    }
    const values = storeValuesOf(changedConfigs(broker.dynamicOwn, storeChanges, () => ""))
    const [problem] = [...stores.checks].flatMap((check) => check(values) ?? [])
    return problem === undefined ? decision : reject(ErrorCode.INVALID_REQUEST, problem)
  })

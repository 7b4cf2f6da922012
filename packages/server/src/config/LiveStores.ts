/**
 * The key stores and trust stores that were set at run time (`listener.name.X.ssl.keystore.location` by AlterConfigs).
 *
 * Ports are bound before the metadata log is open, so they cannot read it. They read this object, and `metadata/StoreChanges.ts`
 * keeps it up to date.
 */
export type StoreValues = ReadonlyMap<string, string>

export class LiveStores {
  values: StoreValues = new Map()
  /** One per port with TLS. Each says why its port could not use these values. */
  readonly checks = new Set<(values: StoreValues) => string | undefined>()
}

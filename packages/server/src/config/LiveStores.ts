/**
 * The key stores and trust stores that were set at run time (`listener.name.X.ssl.keystore.location` through
 * AlterConfigs).
 *
 * These configs are stored in the metadata log, but the TLS ports are bound before that log is open. The ports
 * therefore read this object instead, and `metadata/StoreChanges.ts` keeps it up to date.
 */
export type StoreValues = ReadonlyMap<string, string>

export interface StoresInUse {
  /** The certificates that the port presents, as PEM. */
  readonly cert?: string | undefined
  /** The certificates that the port trusts, as PEM. */
  readonly ca?: string | undefined
  /** Why the changed files cannot be used. */
  readonly rejection?: string | undefined
}

export class LiveStores {
  values: StoreValues = new Map()
  /** One check per TLS port. Each returns the reason why its port could not use these values, if any. */
  readonly checks = new Set<(values: StoreValues) => string | undefined>()
  /** By port, a function that returns what it uses now. */
  readonly inUse = new Map<string, () => StoresInUse>()
}

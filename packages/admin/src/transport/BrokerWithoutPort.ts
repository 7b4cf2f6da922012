/**
 * Records whether this process has started a broker without an admin port. The `admin` of such a broker is undefined,
 * which as an address would send a test's calls to the developer's own broker.
 */

/** A registered symbol, because the broker and the clients are separate bundles. */
const STARTED = Symbol.for("chronik-effect/admin/BrokerWithoutPort")

export const noteBrokerWithoutPort = (): void => {
  Object.defineProperty(globalThis, STARTED, { value: true, configurable: true })
}

export const hasStartedBrokerWithoutPort = (): boolean => STARTED in globalThis

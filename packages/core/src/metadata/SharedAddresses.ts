/**
 * Finds brokers that advertise the same address to clients, so that requests meant for one broker would reach another.
 */
export const sharedAddresses = (
  brokers: ReadonlyArray<{ readonly nodeId: number; readonly host: string; readonly port: number }>
): ReadonlyArray<{ readonly address: string; readonly nodes: ReadonlyArray<number> }> =>
  [...Map.groupBy(brokers, ({ host, port }) => `${host}:${port}`)].flatMap(([address, same]) =>
    same.length === 1 ? [] : [{ address, nodes: same.map(({ nodeId }) => nodeId) }]
  )

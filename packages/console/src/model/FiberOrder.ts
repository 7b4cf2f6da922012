/** The order of the fibers page. It is stable, so that rows move only when a fiber gets stuck or recovers. */
interface Fiber {
  readonly id: number
  readonly part: string
  readonly activity?: string | undefined
}

const isStuck = ({ activity }: Fiber): boolean => activity === "stuck"

export const compareFibers = (a: Fiber, b: Fiber): number => Number(isStuck(b)) - Number(isStuck(a)) || a.id - b.id

/** Returns the components that have a listed fiber. Those with a stuck fiber come first. */
export const partsToShow = <P extends { readonly part: string }>(
  parts: ReadonlyArray<P>,
  fibers: ReadonlyArray<Fiber>
): ReadonlyArray<P> => {
  const listed = new Set(fibers.map(({ part }) => part))
  const stuck = new Set(fibers.filter(isStuck).map(({ part }) => part))
  return parts
    .filter(({ part }) => listed.has(part))
    .sort((a, b) => Number(stuck.has(b.part)) - Number(stuck.has(a.part)))
}

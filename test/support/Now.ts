/** The time at which the current test file began. A worker keeps this module loaded for many files. */
export let NOW: number = Date.now()

export const resetNow = (): void => {
  NOW = Date.now()
}

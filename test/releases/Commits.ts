/** The commits that count as released, oldest first. After you add one, run `releases.ts --record`, and write its program. */
export const RELEASES: ReadonlyArray<string> = [
  "a304193",
  "6c70fb8",
  "686dd80",
  "4fcd69e",
  "7bacb438",
  "d66f11cb",
  "875cf4bd"
]

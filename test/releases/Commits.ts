/** The previous release. After you change it, run `releases.ts --record`, and adapt the program in `program`. */
export const RELEASE = "6a6cfc42"

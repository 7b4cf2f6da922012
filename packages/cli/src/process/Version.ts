/** The package version that is shown to users. */
import manifest from "../../../../package.json" with { type: "json" }

export const VERSION: string = manifest.version

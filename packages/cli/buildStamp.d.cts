export function isCurrent(): boolean
export function beginBuild(): (manifests: ReadonlyArray<string>) => void

export function checkNode(range: string, fail: (message: string) => never): void

export const RELEASES: readonly string[]
export function unpackPackages(project: string, release: string): string
export function unpackReleased(what: 'examples' | 'chart' | 'manual' | 'data', into: string, release: string): void

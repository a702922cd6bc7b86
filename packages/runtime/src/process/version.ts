// The version that servers report. It is not read from package.json, because that would require `import.meta`, which is
// unavailable in tools that compile to CommonJS.

/** @internal The version of all Coppice packages. */
export const VERSION = '0.6.0'

/** The environment variable that names the directory to which profiled processes write. */
export const PROFILES = 'COPPICE_BENCH_PROFILES'

// Defines the symbols of `using` where they are missing, as in some browsers and in the contexts of test runners. They
// must exist before any class declares a method under them, and compilers that transpile `using` look them up here.
for (const name of ['dispose', 'asyncDispose'])
  if (!(name in Symbol)) Object.defineProperty(Symbol, name, { value: Symbol.for(`Symbol.${name}`) })

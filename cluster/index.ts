// The exports of `import "foreshard"`: the client and the embedded cluster.
// - No module loaded from here uses top-level await, so that CommonJS can `require` the package.

// Loads the native string decoder, which `foreshard/client` does without.
import "msgpackr";

export * from "./client/index.js";
export { type EmbeddedCluster, startCluster } from "./embedded/embedded.js";
export type { EmbeddedOptions, EmbeddedUser } from "./embedded/options.js";

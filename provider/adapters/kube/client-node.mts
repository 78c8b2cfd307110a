/**
 * The parts of `@kubernetes/client-node` that the adapter uses. `build/bundle.mjs` replaces this file in `dist` with a bundle,
 * which loads ten times faster than the package and saves users from installing it.
 */
export {
    AppsV1Api,
    CertificatesV1Api,
    CoreV1Api,
    CustomObjectsApi,
    HttpMethod,
    PatchStrategy,
    RequestContext,
    ResponseContext,
    ServerConfiguration,
    setHeaderOptions,
    wrapHttpLibrary,
} from "@kubernetes/client-node";

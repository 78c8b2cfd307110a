/**
 * A JavaScript expression that lists the files that its process has loaded, including ES modules, which `require.cache`
 * omits. It declares no outer variables, so it can be embedded in any script.
 */
export const LOADED_SCRIPTS = `(() => {
    const { Session } = require("node:inspector");
    const session = new Session();
    session.connect();
    const urls = [];
    session.on("Debugger.scriptParsed", ({ params }) => urls.push(params.url));
    session.post("Debugger.enable");
    session.disconnect();
    return urls.map((url) => url.replace("file://", ""));
})()`;

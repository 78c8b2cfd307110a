import { promises as dns } from "node:dns";
import type { Deadline } from "../../basics/deadline";
import { MkeError } from "../../basics/errors";
import { haveCommonAddress } from "../../model/addresses";
import type { Connection } from "../../model/inputs";
import { readConfig } from "./openssh/config";

/**
 * The name by which clients other than SSH reach the host: the host itself, unless it is an alias that only SSH can
 * resolve.
 */
export async function resolveServerName(host: string, connection: Connection, deadline: Deadline): Promise<string> {
    const { openSsh = false } = connection;
    if (openSsh === false) return host;
    try {
        const { hostName } = await readConfig(host, connection, openSsh === true ? {} : openSsh, deadline);
        return haveCommonAddress([host], [hostName]) || (await isResolvable(host)) ? host : hostName;
    } catch (error) {
        // Ignore an unusable SSH configuration here. It is reported when connecting to the host.
        if (error instanceof MkeError) return host;
        throw error;
    }
}

function isResolvable(name: string): Promise<boolean> {
    return dns.lookup(name).then(
        () => true,
        () => false,
    );
}

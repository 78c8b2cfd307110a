import { adviceText } from "../../basics/errors";
import { STDIN_CONSUMED_EXIT_CODE, type RootAccess } from "./command-line";

/** The result of a command that failed before it got a root shell. */
export interface RootFailure {
    readonly user: string;
    readonly access: RootAccess;
    readonly exitCode: number;
    /** The messages of sudo, sudo-rs and sshd are in English, so they can be matched by text. */
    readonly stderr: string;
}

/** Diagnoses why the login did not get a root shell, and suggests a fix. */
export function diagnoseRootFailure({ user, access, exitCode, stderr }: RootFailure): {
    readonly what: string;
    readonly advice: string;
} {
    if (exitCode === STDIN_CONSUMED_EXIT_CODE) {
        return {
            what: `the command did not run: a login script of ${user} consumed its standard input`,
            advice:
                `Check the shell startup files of ${user} (.bashrc, .cshrc, config.fish). Commands that read input must run ` +
                "only in a terminal, for example after `test -t 0 &&`.",
        };
    }
    if (/password (has |is )?expired|password change required/i.test(stderr)) {
        return {
            what: `the password of ${user} has expired, and nothing runs until it is changed`,
            advice: `Log in as ${user} with a terminal and change it, or have root run \`chage -M -1 ${user}\`.`,
        };
    }
    if (/(password|terminal|authentication|interaction) is required|no tty present/i.test(stderr)) {
        return {
            what: `sudo asks ${user} for a password`,
            advice: `Set connection.sudoPassword, or allow ${user} to use sudo without a password.`,
        };
    }
    if (/must have a tty/i.test(stderr)) {
        return {
            what: `sudo requires a terminal for ${user}`,
            advice: `The sudoers file sets requiretty: add \`Defaults:${user} !requiretty\` with visudo.`,
        };
    }
    if (/^sudo(-rs)?: '?sh'?: command not found/m.test(stderr)) {
        return { what: "sudo cannot find sh", advice: "secure_path in sudoers must include the directory of sh." };
    }
    if (access !== "root" && exitCode === 127) {
        return {
            what: `${user} cannot find sudo`,
            advice: `Install sudo on the host, add it to the PATH of ${user}, or log in as root.`,
        };
    }
    const shellAdvice = `Check that the login shell of ${user} can run commands and that no command is forced (ForceCommand, authorized_keys).`;
    return access === "root"
        ? {
              what: `${user} cannot run a shell`,
              advice: adviceText([shellAdvice, "Check that sh is in the user's PATH."]),
          }
        : {
              what: `${user} cannot run a shell as root`,
              advice: adviceText(["The user must be able to become root through sudo.", shellAdvice]),
          };
}

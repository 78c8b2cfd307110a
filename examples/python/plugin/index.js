// Starts the plugin from node_modules, so that Pulumi does not look for it in a registry.
require("pulumi-mke/plugin");

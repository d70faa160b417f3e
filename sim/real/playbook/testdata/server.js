// The application of the guide's example. It responds to every request with its version.
const version = require("fs").readFileSync("version");
require("http").createServer((_, response) => response.end(version)).listen(process.env.PORT);

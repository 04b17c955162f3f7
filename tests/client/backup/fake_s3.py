"""One bucket of S3 on loopback, as Amazon's reference describes it. It checks signatures, and fails on request."""
import base64
import hashlib
import hmac
import http.server
import re
import threading
import urllib.parse
from xml.sax.saxutils import escape

PAGE = 2


def sign(key, text):
    return hmac.new(key, text.encode(), hashlib.sha256).digest()


class Handler(http.server.BaseHTTPRequestHandler):
    protocol_version = "HTTP/1.1"
    disable_nagle_algorithm = True

    def log_message(self, *_):
        pass

    def is_signed(self, path, query, body):
        scope, names, signature = re.fullmatch(r"AWS4-HMAC-SHA256 Credential=\w+/(.*), ?SignedHeaders=(.*), ?Signature=(.*)",
                                               self.headers["Authorization"]).groups()
        required = {"host", "x-amz-date", "x-amz-content-sha256"}
        required |= {name.lower() for name in self.headers if name.lower().startswith("x-amz-")}
        if not required <= set(names.split(";")) or self.headers.get("X-Amz-Security-Token", "to/ken+=") != "to/ken+=":
            return False
        request = [self.command, urllib.parse.quote(path),
                   urllib.parse.urlencode(sorted(query.items()), quote_via=urllib.parse.quote),
                   "".join(f"{name}:{self.headers[name]}\n" for name in names.split(";")), names,
                   hashlib.sha256(body).hexdigest()]
        key = b"AWS4se/cr:et"
        for part in scope.split("/"):
            key = sign(key, part)
        digest = hashlib.sha256("\n".join(request).encode()).hexdigest()
        return signature == sign(key, "\n".join(["AWS4-HMAC-SHA256", self.headers["X-Amz-Date"], scope, digest])).hex()

    def listing(self, prefix, after):
        files = dict(self.server.files)
        names = {prefix + "".join(key[len(prefix):].partition("/")[:2]) for key in files if key.startswith(prefix)}
        names |= {prefix + key[len(prefix):].partition("/")[0] + "/" for key in list(self.server.delete_markers)
                  if key.startswith(prefix) and "/" in key[len(prefix):]}
        rest = sorted(name for name in names if name > after)
        xml = "".join(f"<Contents><Key>{escape(name)}</Key><Size>{len(files[name])}</Size></Contents>" if name in files else
                      f"<CommonPrefixes><Prefix>{escape(name)}</Prefix></CommonPrefixes>" for name in rest[:PAGE])
        if len(rest) > PAGE:
            xml += f"<IsTruncated>true</IsTruncated><NextContinuationToken>{escape(rest[PAGE - 1])}</NextContinuationToken>"
        return f"<ListBucketResult>{xml}</ListBucketResult>".encode()

    def perform(self, path, query, body):
        files, (bucket, _, key) = self.server.files, path[1:].partition("/")
        if self.server.is_virtual_hosted:
            bucket, key = self.headers["Host"].partition(".")[0], path[1:]
        if self.command == "POST":
            return self.server.assume_role(dict(urllib.parse.parse_qsl(body.decode())))
        access_key = self.headers["Authorization"].partition("=")[2].partition("/")[0]
        self.server.used_keys.append(access_key)
        if access_key in self.server.expired_keys:
            return 400, b"<Error><Code>ExpiredToken</Code></Error>"
        if not access_key.startswith("access") or not self.is_signed(path, query, body):
            return 403, b"<Error><Code>SignatureDoesNotMatch</Code></Error>"
        if bucket != "bucket":
            return 404, b"<Error><Code>NoSuchBucket</Code></Error>"
        if not key:
            return 200, self.listing(query["prefix"], query.get("continuation-token", ""))
        if self.command == "GET":
            return (200, files[key]) if key in files else (404, b"<Error><Code>NoSuchKey</Code></Error>")
        if self.command == "DELETE":
            files.pop(key, None)
            self.server.delete_markers.add(key)
        elif self.headers["Content-MD5"] != base64.b64encode(hashlib.md5(body).digest()).decode():
            return 400, b"<Error><Code>InvalidRequest</Code><Message>Object Lock needs Content-MD5</Message></Error>"
        elif "If-None-Match" in self.headers and self.server.conditions == "refused":
            return 501, b"<Error><Code>NotImplemented</Code></Error>"
        elif key in files and self.headers["If-None-Match"] == "*" and self.server.conditions != "ignored":
            return 412, b"<Error><Code>PreconditionFailed</Code></Error>"
        else:
            files[key] = body
        return 200, b""

    def serve(self):
        size = int(self.headers.get("Content-Length", 0))
        body = self.rfile.read(size)
        url = urllib.parse.urlsplit(self.path)
        path = urllib.parse.unquote(url.path)
        fault = self.server.fault(self.command, path) if len(body) == size else "reset"
        status, answer = fault, b"<Error><Code>Injected</Code></Error>"
        if fault in (None, "lost answer", "short body"):
            status, answer = self.perform(path, dict(urllib.parse.parse_qsl(url.query, keep_blank_values=True)), body)
        if fault == "stall":
            self.rfile.read(1)
        self.close_connection = isinstance(fault, str)
        if fault not in ("reset", "lost answer", "stall"):
            self.send_response(status)
            self.send_header("Content-Length", str(len(answer)))
            self.end_headers()
            self.wfile.write(answer[:len(answer) // 2] if fault == "short body" else answer)

    do_GET = do_PUT = do_POST = do_DELETE = serve


class FakeS3(http.server.ThreadingHTTPServer):
    """`fault(method, path)` returns None, a status, "reset", "lost answer", "short body" or "stall".

    The bucket is versioned and has Object Lock. Access keys begin with "access". A POST goes to `assume_role(form)`."""
    request_queue_size = 64

    def __init__(self):
        super().__init__(("127.0.0.1", 0), Handler)
        self.files, self.delete_markers, self.used_keys, self.expired_keys = {}, set(), [], set()
        self.is_virtual_hosted, self.assume_role = False, None
        # Conditional writes are "supported", "refused" or "ignored".
        self.conditions = "supported"
        self.heal()
        self.variables = {"AWS_ENDPOINT_URL": f"http://127.0.0.1:{self.server_port}", "AWS_ACCESS_KEY_ID": "access",
                          "AWS_SECRET_ACCESS_KEY": "se/cr:et"}
        threading.Thread(target=self.serve_forever, daemon=True).start()

    def heal(self):
        self.fault = lambda method, path: None

    def handle_error(self, *_):
        """Clients are killed in the middle of requests."""

    def close(self):
        self.shutdown()
        self.server_close()

# Turns the plain comments of a header into Doxygen's. The first one describes the file.
/^ *\/\/ (NOLINT|---)/s/.*//
s/ *\/\/ (namespace|NOLINT|FLOTILLA_).*//
# Doxygen would take these characters for commands or tags, except in the code of an example.
/^ *\/\/ ( ?[^ ])/ {
  /`/! s/([\\@<>#])/\\\1/g
}
s/^( *)\/\/   /\1\/\/       /
s/^( *)\/\//\1\/\/\//
s/([;,])  \/\/ /\1  \/\/\/< /
1s/^/\/\/\/ @file\n/

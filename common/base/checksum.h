// Checksums and the ring's hash: XXH3-64 for everything that we write ourselves; CRC-64/XZ for the
// public protocol's RawChecksum (Crc64_Xor).
#ifndef FLOTILLA_COMMON_BASE_CHECKSUM_H_
#define FLOTILLA_COMMON_BASE_CHECKSUM_H_

#include <cstdint>
#include <memory>
#include <optional>
#include <string>
#include <string_view>

namespace flotilla {

uint64_t Xxh3(std::string_view data);
uint64_t Xxh3(std::string_view data, uint64_t seed);

// The content of a small file: `magic`, `body`, and the XXH3-64 of both.
std::string Seal(std::string_view magic, std::string_view body);
// The body; nullopt if the magic or the checksum does not match.
std::optional<std::string_view> Unseal(std::string_view magic, std::string_view sealed);

// Incremental XXH3-64; equal to the checksum of the concatenated data. Not thread-safe.
class Xxh3Stream {
 public:
  Xxh3Stream();
  ~Xxh3Stream();
  Xxh3Stream(const Xxh3Stream&) = delete;
  Xxh3Stream& operator=(const Xxh3Stream&) = delete;

  void Add(std::string_view data);
  // Returns the hash of everything added so far.
  uint64_t Digest() const;
  // Forgets everything that was added.
  void Reset();

 private:
  struct State;
  const std::unique_ptr<State> state_;
};

// CRC-64/XZ (ECMA-182 polynomial, reflected): `crc` is the checksum of what came before, 0 at
// first.
uint64_t Crc64(uint64_t crc, std::string_view data);

// The hash of a key with its value. The sum of the hashes of many pairs, modulo 2^64, depends
// neither on their order nor on how they are divided, and changes when two keys swap their values.
inline uint64_t PairHash(std::string_view key, std::string_view value) {
  return Xxh3(value, Xxh3(key));
}

}  // namespace flotilla

#endif  // FLOTILLA_COMMON_BASE_CHECKSUM_H_

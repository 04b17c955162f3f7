// playground-session: the playground's simulation, compiled natively. Executes each line of
// standard input as a command (client/web/playground/session.h) and prints the result as a line.
#include <iostream>
#include <string>

#include "client/web/playground/session.h"

int main() {
  flotilla::playground::Session session;
  for (std::string line; std::getline(std::cin, line);) {
    std::cout << session.Execute(line) << std::endl;
  }
  return 0;
}

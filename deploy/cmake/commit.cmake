# Writes HEADER with the commit of the checkout SOURCE, and leaves the file alone if that has not changed.
# The variable GANNET_COMMIT of the environment names the commit where there is no checkout.
cmake_minimum_required(VERSION 3.25)
set(commit "$ENV{GANNET_COMMIT}")
if(NOT commit AND EXISTS ${SOURCE}/.git)
  execute_process(COMMAND git -C ${SOURCE} describe --always --dirty --abbrev=7 --exclude=*
    OUTPUT_VARIABLE commit OUTPUT_STRIP_TRAILING_WHITESPACE ERROR_QUIET)
endif()
if(NOT commit)
  set(commit unknown)
endif()
if(NOT commit MATCHES "^[0-9A-Za-z._+-]+$")
  message(FATAL_ERROR "GANNET_COMMIT may hold only letters, digits and . _ + -")
endif()
file(CONFIGURE OUTPUT ${HEADER} CONTENT "#define GENERATED_COMMIT \"@commit@\"\n" @ONLY)

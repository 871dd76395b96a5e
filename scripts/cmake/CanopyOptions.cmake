# Switches of the build, and the compiler flags that every target of the project shares.

option(CANOPY_GROUPS_ONLY "Leave out queues, topics and --http, the tests and the packages" OFF)
# Off in a project that embeds this one.
option(CANOPY_TESTS "Build the tests" ${PROJECT_IS_TOP_LEVEL})
option(CANOPY_TOOLS "Build the programs by default" ${PROJECT_IS_TOP_LEVEL})
option(CANOPY_INSTALL "Generate install rules" ${PROJECT_IS_TOP_LEVEL})
option(CANOPY_STYLE_CHECKS "Register the style checks and their tests" ON)
option(CANOPY_QUICK_BUILD "Optimise only the path of a message" OFF)
option(CANOPY_OPTIMISE_OVERLAY "In the quick build, optimise all of the overlay" OFF)
option(CANOPY_PRIVATE_RUNTIME "Link fmt, spdlog and the C++ runtime statically, for packages" OFF)
# New warnings of a later compiler than the tested ones must not stop a user's build.
set(werror OFF)
if(PROJECT_IS_TOP_LEVEL AND
   "${CMAKE_CXX_COMPILER_ID} ${CMAKE_CXX_COMPILER_VERSION}" MATCHES "^(GNU 16|Clang 22)\\.")
  set(werror ON)
endif()
option(CANOPY_WERROR "Treat warnings as errors" ${werror})
option(CANOPY_FUZZERS "Build the libFuzzer targets (clang only)" OFF)
option(CANOPY_COVERAGE "Instrument for gcov" OFF)
set(CANOPY_SANITIZE "" CACHE STRING "Sanitizers, separated by commas: address,undefined or thread")
set(CANOPY_GCC_OPTIONS "" CACHE STRING "Compiler options that are passed only to GCC")
set(CANOPY_TEST_FOLDERS "" CACHE STRING "Folders of tests/ to build and run; empty means all")

if(CANOPY_GROUPS_ONLY)
  set(CANOPY_TESTS OFF)
  set(CANOPY_INSTALL OFF)
endif()

find_program(CANOPY_CCACHE ccache)
mark_as_advanced(CANOPY_CCACHE)
if(CANOPY_CCACHE AND NOT CMAKE_CXX_COMPILER_LAUNCHER)
  # What ccache's manual asks for where headers are precompiled. With the base directory, presets
  # that have the same flags share their objects. The depend mode saves a run of the preprocessor,
  # and huge pages save the compiler page faults.
  set(CMAKE_CXX_COMPILER_LAUNCHER
    ${CMAKE_COMMAND} -E env CCACHE_SLOPPINESS=pch_defines,time_macros
    CCACHE_BASEDIR=${CMAKE_BINARY_DIR} CCACHE_DEPEND=1 GLIBC_TUNABLES=glibc.malloc.hugetlb=1
    ${CANOPY_CCACHE})
endif()

# A link takes a sixth of the time that it takes by binutils' linker.
find_program(CANOPY_LLD ld.lld PATHS /usr/lib/llvm-22/bin NO_DEFAULT_PATH)
mark_as_advanced(CANOPY_LLD)
if(CANOPY_LLD)
  cmake_path(GET CANOPY_LLD PARENT_PATH linker_folder)
  add_link_options(-B${linker_folder} -fuse-ld=lld)
endif()

# canopy_options: language-wide flags. canopy_warnings: only for code written by hand.
add_library(canopy_options INTERFACE)
add_library(canopy_warnings INTERFACE)
# Libraries link both privately, so that neither reaches a program that embeds Canopy.
target_link_libraries(canopy_warnings INTERFACE canopy_options)
target_include_directories(canopy_options INTERFACE ${PROJECT_SOURCE_DIR}/src)

target_compile_features(canopy_options INTERFACE cxx_std_23)
# The simulator's trace must not depend on the compiler: no contraction of a*b+c.
target_compile_options(canopy_options INTERFACE -ffp-contract=off)
# The libraries also go into shared objects. Programs get the same flags, to share precompiled
# headers with them, and the linker removes the indirections.
target_compile_options(canopy_options INTERFACE -fPIC -fno-semantic-interposition
  -fvisibility-inlines-hidden)
target_compile_definitions(canopy_options INTERFACE CANOPY_VERSION="${PROJECT_VERSION}")
find_package(Threads REQUIRED)
target_link_libraries(canopy_options INTERFACE Threads::Threads)

# ccache's other wish: a hash of what is precompiled must be all that differs.
if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
  target_compile_options(canopy_options INTERFACE "SHELL:-Xclang -fno-pch-timestamp")
else()
  target_compile_options(canopy_options INTERFACE -fpch-preprocess ${CANOPY_GCC_OPTIONS})
endif()

target_compile_options(canopy_warnings INTERFACE
  -Wall -Wextra -Wpedantic -Wshadow -Woverloaded-virtual -Wold-style-cast
  -Wcast-qual -Wformat=2 -Wundef -Wextra-semi)
if(CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # GCC finds -Wrestrict, -Warray-bounds and -Wstringop-overflow in std::string,
  # -Wmaybe-uninitialized in std::variant and std::optional, where nothing is wrong.
  target_compile_options(canopy_warnings INTERFACE
    -Wduplicated-cond -Wduplicated-branches -Wlogical-op -Wno-restrict -Wno-array-bounds
    -Wno-stringop-overflow -Wno-maybe-uninitialized)
else()
  # Clang reports what Boost's templates use. GCC still checks the project's own code.
  target_compile_options(canopy_warnings INTERFACE -Wno-deprecated-declarations)
endif()
if(CMAKE_UNITY_BUILD AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
  # Warns of types in anonymous namespaces in any file that is included, and here all are.
  target_compile_options(canopy_warnings INTERFACE -Wno-subobject-linkage)
endif()
if(CANOPY_QUICK_BUILD)
  # In merged units, these would report the local names of unrelated files.
  target_compile_options(canopy_warnings INTERFACE -Wno-shadow)
  # The tests start programs many thousand times, and this saves relocating them.
  target_link_options(canopy_options INTERFACE
    $<$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>:-no-pie>)
endif()
if(CANOPY_WERROR)
  target_compile_options(canopy_warnings INTERFACE -Werror)
endif()

if(CANOPY_SANITIZE)
  target_compile_options(canopy_options INTERFACE
    -fsanitize=${CANOPY_SANITIZE} -fno-omit-frame-pointer)
  target_link_options(canopy_options INTERFACE -fsanitize=${CANOPY_SANITIZE})
  # Relocating the sanitizers' tables would take two fifths of a short command's time.
  target_link_options(canopy_options INTERFACE
    $<$<STREQUAL:$<TARGET_PROPERTY:TYPE>,EXECUTABLE>:-no-pie>)
  if(CANOPY_SANITIZE MATCHES "thread" AND CMAKE_CXX_COMPILER_ID STREQUAL "GNU")
    # Asio has fences, which ThreadSanitizer does not see; locks order the same things.
    target_compile_options(canopy_options INTERFACE -Wno-tsan)
  endif()
  if(CANOPY_SANITIZE MATCHES "undefined")
    # The check of vptrs opens a pipe to find out what it may read: in a process that is out of
    # descriptors, as some tests are, it condemns everything.
    target_compile_options(canopy_options INTERFACE -fno-sanitize-recover=all -fno-sanitize=vptr)
    if(CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
      target_compile_options(canopy_options INTERFACE -fno-sanitize=function)
      target_link_options(canopy_options INTERFACE -fno-sanitize=function)
    else()
      # GCC's shared libubsan ignores log_path when libasan is loaded too.
      target_link_options(canopy_options INTERFACE -static-libasan -static-libubsan)
    endif()
  endif()
endif()

if(CANOPY_FUZZERS)
  if(NOT CMAKE_CXX_COMPILER_ID STREQUAL "Clang")
    message(FATAL_ERROR "CANOPY_FUZZERS needs clang++: use the preset fuzz")
  endif()
  target_compile_options(canopy_options INTERFACE -fsanitize=fuzzer-no-link)
endif()

if(CANOPY_COVERAGE)
  target_compile_options(canopy_options INTERFACE --coverage -fprofile-update=atomic)
  target_link_options(canopy_options INTERFACE --coverage)
endif()

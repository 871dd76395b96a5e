# Writes the definition of canopy::clients::web::find_asset() for the text files of a directory:
#   cmake -DDIRECTORY=<directory> -DOUTPUT=<file.cpp> -P EmbedAssets.cmake

file(GLOB names RELATIVE ${DIRECTORY} ${DIRECTORY}/[a-z]*)
set(code "#include \"clients/web/routes/assets.hpp\"\n\n")
string(APPEND code
  "std::string_view canopy::clients::web::find_asset(std::string_view name) noexcept {\n")
foreach(name IN LISTS names)
  file(READ ${DIRECTORY}/${name} content)
  string(APPEND code "  if (name == \"${name}\") return R\"asset(${content})asset\";\n")
endforeach()
file(WRITE ${OUTPUT} "${code}  return {};\n}\n")
